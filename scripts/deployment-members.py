"""Extracts the members from the output of "docker-compose config" or "helm template", for check-release.sh.

Usage: deployment-members.py compose|helm DIRECTORY < rendered

Writes "hosts" with each member's DNS name and, for member i, "i.command" (variables, program and arguments, one per
line) and "i.mounts" (a source and a target directory per line).
"""

import pathlib
import sys

import yaml


def compose_members(documents):
    for name, service in documents[0]["services"].items():
        variables = [f"{key}={value}" for key, value in service["environment"].items()]
        mounts = [(volume["source"], volume["target"]) for volume in service["volumes"]]
        yield name, [*variables, "paxosstore", *service["command"]], mounts


def helm_members(documents):
    resources = {(item["kind"], item["metadata"]["name"]): item for item in documents if item}
    [stateful_set] = [item for (kind, _), item in resources.items() if kind == "StatefulSet"]
    metadata = stateful_set["metadata"]
    spec = stateful_set["spec"]
    service = resources["Service", spec["serviceName"]]["spec"]

    # Without these settings, Kubernetes would never start or name the other members.
    assert spec["podManagementPolicy"] == "Parallel"
    assert service["clusterIP"] == "None" and service["publishNotReadyAddresses"]

    pod = spec["template"]["spec"]
    [container] = pod["containers"]
    claims = {claim["metadata"]["name"] for claim in spec["volumeClaimTemplates"]}
    secrets = {volume["name"] for volume in pod["volumes"] if "secret" in volume}
    for index in range(spec["replicas"]):
        name = f"{metadata['name']}-{index}"
        variables = [f"{variable['name']}={variable['value']}" for variable in container["env"] if "value" in variable]
        command = [word.replace("$(POD_NAME)", name) for word in [*variables, "paxosstore", *container["args"]]]
        sources = {claim: f"{claim}-{name}" for claim in claims} | dict.fromkeys(secrets, "secret")
        mounts = [(sources[m["name"]], m["mountPath"]) for m in container["volumeMounts"] if m["name"] in sources]
        host = f"{name}.{spec['serviceName']}.{metadata['namespace']}.svc.cluster.local"
        yield host, command, mounts


def write_lines(path, lines):
    path.write_text("".join(f"{line}\n" for line in lines))


def main():
    read_members = {"compose": compose_members, "helm": helm_members}[sys.argv[1]]
    members = list(read_members(list(yaml.safe_load_all(sys.stdin))))
    directory = pathlib.Path(sys.argv[2])
    directory.mkdir(exist_ok=True)
    write_lines(directory / "hosts", [host for host, _, _ in members])
    for index, (_, command, mounts) in enumerate(members):
        write_lines(directory / f"{index}.command", command)
        write_lines(directory / f"{index}.mounts", [f"{directory / source} {target}" for source, target in mounts])


if __name__ == "__main__":
    main()
