// Verifies the proof in tests/PaxosStore.Proof, and runs the tests that judge the code by its compiled rules.

var proofFolder = Directory("./tests/PaxosStore.Proof");

// Each row weakens one rule of Model.dfy, and names a lemma that must then fail.
Weakening[] weakenings =
[
    new("Promised(s, part.from) <= ballot", "true", "StepGrows"),
    new("&& ReportsAll(s.stored, ballot, part)", "", "StepKeepsPartsValid"),
    new(":: IsTrue(s, slot, part.entries[slot])", ":: slot in part.entries", "StepKeepsPartsValid"),
    new("&& ballot !in s.leaders", "", "StepGrows"),
    new("reported > slot && value.Commands?", "value.Commands?", "StepKeepsLogsInOrder"),
    new("reported > slot && value.Commands?", "reported > slot", "ProposalFitsLog"),
    new("start <= slot < |log| + s.cluster.alpha", "start <= slot <= |log|", "NewLeaderAdopts"),
    new("        && Covers(part, slot)\n", "", "PromisesReportVote"),
    new("entry.Voted? && entry.ballot <= best.entries[slot].ballot", "true", "PromisesReportVote"),
    new("then\n        leader.log[slot] == value", "then true", "StepGrows"),
    new("&& slot == |leader.log|", "", "Model.After"),
    new("slot < leader.chosen + s.cluster.alpha", "slot <= leader.chosen + s.cluster.alpha", "StepKeepsLogsInOrder"),
    new("&& leader.chosen == |leader.log|", "", "ProposalFitsLog"),
    new("|next - current| <= 1", "|next - current| <= 2", "QuorumsOverlap"),
    new("Promised(s, vote.from) <= vote.ballot", "true", "StepGrows"),
    new("&& IsProposed(s, vote.ballot, vote.slot)", "", "StepKeepsVotesValid"),
    new("if vote.slot < |s.log| then s.stored", "if vote.slot <= |s.log| then s.stored", "StepKeepsVotesValid"),
    new("2 * |members * voters| > |voters|", "2 * |members * voters| >= |voters|", "QuorumsOverlap"),
    new("IsQuorum(VotedIn(s.votes, voters, ballot, leader.chosen), voters)", "true", "StepKeepsLogsInOrder"),
    new("      && slot < leader.chosen\n", "", "MembersAgree"),
    new("&& leader.log[slot] == value\n    case", "case", "MembersAgree"),
    new("Promised(s, confirmation.from) <= confirmation.promised", "true", "ConfirmersHadNotPromised"),
    new("confirmation.promised <= ballot && ", "", "ConfirmersHadNotPromised"),
    new(" && read < s.confirmations[confirmation]", "", "ArrivalDeposes"),
    new("leader.firstOwnSlot < leader.chosen", "leader.firstOwnSlot <= leader.chosen", "ConfirmedIsNotDeposed"),
    new("&& leader.firstOwnSlot <= slot", "", "BarrierCoversArrival"),
    new("leaders[ballot].chosen <= slot", "leaders[ballot].chosen <= slot + 1", "BarrierCoversArrival"),
    new("leader.chosen <= open <= |leader.log|", "leader.chosen <= open < |leader.log|", "ConfirmedIsNotDeposed"),
    new("read <= barrier.read && ", "", "ReadsAreFresh"),
    new("barrier.slot <= slot", "barrier.slot <= slot + 1", "ReadsAreFresh"),
];

record Weakening(string Rule, string Weaker, string Lemma);

// These projects need Dafny, so the solution leaves them out.
void BuildProof() => Compile(proofTests.FullPath);

void Prove()
{
    RunDotNet(VerifyArguments(proofFolder));
    RequireNoAssumptions();
    RefuteWithoutQuorums();
    RunProject(proofTests, CiTests);
}

string ListProofFiles(DirectoryPath folder) =>
    string.Join(' ', GetFiles($"{folder}/*.dfy").Select(file => $"\"{file}\"").Order(StringComparer.Ordinal));

// A limit on the solver's steps gives the same result on a busy machine, and a limit on its time would not.
string VerifyArguments(DirectoryPath folder) =>
    $"dafny verify {ListProofFiles(folder)} --solver-path \"{Argument("z3", "/opt/z3/bin/z3")}\" --cores 1 "
    + "--resource-limit 20000000 --verification-time-limit 0";

// The verifier accepts a lemma that is marked as an axiom, or as not to be verified. Dafny's audit lists them.
void RequireNoAssumptions()
{
    var settings = new ProcessSettings
    {
        Arguments = $"dafny audit {ListProofFiles(proofFolder)}",
        RedirectStandardOutput = true,
    };
    var exit = StartProcess("dotnet", settings, out var lines);
    var report = string.Join('\n', lines);
    var isClean = exit == 0 && report.Contains("completed with 0 findings");
    tally.Add(isClean ? new Counts(1, 0, 0) : Counts.Failure($"the proof assumes something:\n{report}"));
}

// A theorem that also held without quorums would say nothing about Paxos.
void RefuteWithoutQuorums()
{
    var folder = artifacts + Directory("weakened-proofs/without-quorums");
    if (TryWeaken(folder, "2 * |members * voters| > |voters|", "true"))
    {
        CopyFiles($"{proofFolder}/WithoutQuorums/*.dfy", folder);
        RunDotNet($"{VerifyArguments(folder)} --filter-symbol Refutations --allow-warnings");
    }
}

// Copies the proof into the folder, with one rule replaced.
bool TryWeaken(DirectoryPath folder, string rule, string weaker)
{
    CleanDirectory(folder);
    CopyFiles($"{proofFolder}/*.dfy", folder);
    var model = folder.CombineWithFilePath("Model.dfy").FullPath;
    if (System.IO.File.ReadAllText(model).Split(rule) is not [var before, var after])
    {
        tally.Add(Counts.Failure($"Model.dfy must have '{rule}' once: mend its row in proof.cake"));
        return false;
    }

    System.IO.File.WriteAllText(model, before + weaker + after);
    return true;
}

void WeakenEachRule() => InParallel(weakenings.Index(), atATime: 2, row =>
{
    const int VerificationFailed = 4;
    var (rule, weaker, lemma) = row.Item;
    var folder = artifacts + Directory($"weakened-proofs/{row.Index}");
    if (!TryWeaken(folder, rule, weaker))
    {
        return;
    }

    var settings = new ProcessSettings
    {
        Arguments = $"{VerifyArguments(folder)} --filter-symbol {lemma} --allow-warnings",
        RedirectStandardOutput = true,
    };
    var exit = StartProcess("dotnet", settings, out var lines);
    var report = string.Join('\n', lines);
    Information($"{lemma} {(exit == VerificationFailed ? "fails" : "does not fail")} without '{rule.Trim()}'");
    tally.Add(
        exit == VerificationFailed
            ? new Counts(1, 0, 0)
            : Counts.Failure($"{lemma} should fail with '{weaker}' in place of '{rule}':\n{report}"));
});
