// Collects the licenses of the libraries in the two programs. MIT and BSD require that each copy has their notices.

using System.Text.Json;
using System.Xml.Linq;

void WriteNotices(FilePath target, DirectoryPath restored)
{
    var folders = new[] { "Server", "Cli" }
        .SelectMany(project => ListPackages($"{restored}/obj/PaxosStore.{project}/project.assets.json"))
        .Distinct()
        .Order(StringComparer.Ordinal)
        .ToList();
    var packages = folders.Select(ReadLicense).ToList();
    var sdk = System.IO.Path.Combine(System.Runtime.InteropServices.RuntimeEnvironment.GetRuntimeDirectory(), "../../..");
    var texts = packages.Select(package => package.License).Distinct().Select(ReadStandardText)
        .Concat(folders.Append(sdk).SelectMany(FindNotices).Select(System.IO.File.ReadAllText))
        .Select(text => text.ReplaceLineEndings("\n").Trim())
        .Distinct();

    var list = packages.Select(package => $"{package.Name}, {package.License}: {package.Copyright}\n");
    var head = "The programs of PaxosStore contain the .NET runtime, and are built from the packages below. The texts\n"
        + $"of their licenses and their own notices follow.\n\n{string.Concat(list)}";
    System.IO.File.WriteAllText(target.FullPath, string.Join($"\n\n{new string('=', 80)}\n\n", texts.Prepend(head)) + "\n");
}

// Returns the folders of the packages that a restore has resolved.
string[] ListPackages(string assetsFile)
{
    using var assets = JsonDocument.Parse(System.IO.File.ReadAllText(assetsFile));
    var cache = assets.RootElement.GetProperty("packageFolders").EnumerateObject().First().Name;
    return assets.RootElement.GetProperty("libraries").EnumerateObject()
        .Where(library => library.Value.GetProperty("type").GetString() == "package")
        .Select(library => cache + library.Value.GetProperty("path").GetString())
        .ToArray();
}

(string Name, string License, string Copyright) ReadLicense(string folder)
{
    var elements = XDocument.Load(System.IO.Directory.GetFiles(folder, "*.nuspec").Single()).Descendants().ToList();
    return ($"{Read("id")} {Read("version")}", Read("license"), Read("copyright") ?? Read("authors"));

    string Read(string name) => elements.Find(element => element.Name.LocalName == name)?.Value;
}

string ReadStandardText(string license)
{
    var file = license == "Apache-2.0" ? "./LICENSE" : $"./scripts/cake/licenses/{license}.txt";
    return System.IO.File.Exists(file)
        ? $"{license}\n\n{System.IO.File.ReadAllText(file)}"
        : throw new CakeException($"A package has the license '{license}'. Check its terms, and add {file}.");
}

// A distribution's SDK may keep its notices elsewhere. The packages of .NET's own libraries repeat most of them.
IEnumerable<string> FindNotices(string folder) => new[] { folder, $"{folder}/content" }
    .Where(System.IO.Directory.Exists)
    .SelectMany(System.IO.Directory.GetFiles)
    .Where(file => System.Text.RegularExpressions.Regex.IsMatch(System.IO.Path.GetFileName(file), "(?i)license|notice"))
    .Order(StringComparer.Ordinal);
