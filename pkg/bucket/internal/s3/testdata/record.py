"""Generates settings for AWS in different styles, and records what the aws command reads from them.

Run it with a Python that has awscli 2: python3 record.py SEED COUNT >aws.jsonl
Each line has the files, the environment variables, and the result. Settings that the aws command refuses are left
out. Nothing is sent over the network.
"""
import configparser
import json
import os
import random
import sys
import tempfile

import awscli  # provides botocore
import botocore.session

random.seed(int(sys.argv[1]))
HOME = tempfile.mkdtemp()
one = random.choice


def chance(n):
    return random.randrange(n) == 0


SETTINGS = {
    "region": ["eu-central-1", "us-west-2", "cn-north-1"],
    "output": ["json", "text"],
    "endpoint_url": ["http://127.0.0.1:9000", "https://store.example/s3#x", "http://[::1]:9000"],
    "ca_bundle": ["/etc/ca.pem", "/etc/corp;ca.pem"],
    "ignore_configured_endpoint_urls": ["true", "false", "True"],
    "use_dualstack_endpoint": ["true", "FALSE"],
    "services": ["local"],
    "cli_pager": ["", "less -R"],
}
S3 = {
    "addressing_style": ["path", "virtual", "auto"],
    "use_dualstack_endpoint": ["true", "True", "false"],
    "use_accelerate_endpoint": ["true", "True", "false"],
    "max_concurrent_requests": ["20"],
    "multipart_threshold": ["64MB"],
}
PROFILES = ["default", "prod", "my prod", "dev"]


def key():
    n = random.randrange(1000)
    s = {"aws_access_key_id": f"AKIA{n}", "aws_secret_access_key": one([f"a+b/{n}=", f"x#y;z{n}", f"s{n}"])}
    if chance(3):
        s[one(["aws_session_token", "aws_session_token", "aws_security_token"])] = f"token{n}=="
    return s


def process():
    n = random.randrange(1000)
    text = '{"Version": 1, "AccessKeyId": "%s", "SecretAccessKey": "p"}' % one([f"P{n}", f"P #{n}", f"$P{n}"])
    return {"credential_process": one(["printf %%s '%s'", "/usr/bin/printf '%%s' '%s'", '/usr/bin/env printf %%s \'%s\'']) % text}


def identity():
    kind = random.randrange(8)
    if kind < 4:
        return key()
    if kind == 4:
        return process()
    if kind == 5:
        return one([{}, {"role_arn": "roleweb", "web_identity_token_file": "HOMEDIR/token"}])
    s = {"role_arn": f"role{random.randrange(9)}", "source_profile": one(PROFILES)}
    if chance(4):
        s["external_id"] = "ext"
    if chance(4):
        s["role_session_name"] = "name"
    if chance(4):
        s["duration_seconds"] = "900"
    if chance(5):
        s.update(key())
    return s


class Writer:
    """Writes a file in one style, with a few exceptions."""

    def __init__(self):
        self.delimiter = one([" = ", " = ", "=", ": ", "\t= ", " =", " =\u00a0"])
        self.indent = one(["", "", "", "  ", "    ", "\t", "\u00a0\u00a0"])
        self.below = one(["  ", "    ", "\t", " ", "\u00a0\u00a0"])
        self.end = one(["\n", "\n", "\n", "\r\n", " \n", "\r"])
        self.lines = []

    def name(self, name):
        return one([name, name, name, name, name, name.upper(), name.title()]) if chance(3) else name

    def noise(self, indent):
        if chance(8):
            self.lines.append(one(["", "  ", "# comment = x", indent + "# comment", indent + "; [comment]", "#region = old"]))

    def setting(self, name, value, indent=None):
        indent = self.indent if indent is None else indent
        if chance(40):
            indent = one(["", " ", "\t"])
        self.noise(indent)
        if isinstance(value, dict):
            self.lines.append(indent + self.name(name) + self.delimiter.rstrip() + one(["", "", "", " "]))
            below = indent + self.below if not chance(15) else indent
            delimiter = self.delimiter if ":" not in self.delimiter else one([" = ", "="])
            for n, v in value.items():
                self.noise(below)
                self.lines.append(below + n + delimiter + v)
            return
        if chance(8) and name == "credential_process":
            value += " # comment"
        self.lines.append(indent + self.name(name) + self.delimiter + value)
        if chance(80):
            self.lines.append(indent + name + self.delimiter + value)

    def section(self, heading, settings):
        self.noise("")
        self.lines.append(heading + (one(["", "", " ", " # comment", "; x"]) if chance(4) else ""))
        for name, value in settings.items():
            self.setting(name, value)
        if chance(2):
            self.lines.append("")

    def text(self):
        text = self.end.join(self.lines) + one([self.end, self.end, ""])
        return ("\ufeff" if chance(60) else "") + text


def heading(kind, name):
    if kind == "profile" and name == "default" and not chance(6):
        return one(["[default]"] * 9 + ["[DEFAULT]", "[Default]"])
    quoted = one([f'"{name}"', f"'{name}'", name.replace(" ", "\\ ")]) if " " in name or chance(5) else name
    if chance(40):
        return f"[{name}]"
    return one([f"[{kind} {quoted}]"] * 9 + [f"[{kind}  {quoted}]", f"[{kind}\t{quoted}]", f"[{kind} {quoted} ]"])


def some(settings, n):
    return {name: one(values) for name, values in settings.items() if chance(n)}


def config():
    w = Writer()
    names = random.sample(PROFILES, random.randrange(1, 5))
    if chance(12):
        names.append(one(names))
    for name in names:
        s = some(SETTINGS, 4)
        if chance(2):
            s.update(identity())
        if chance(2):
            s["s3"] = some(S3, 2)
        items = list(s.items())
        random.shuffle(items)
        w.section(heading("profile", name), dict(items))
    services = {s: {"endpoint_url": f"http://{s}.example"} for s in ["s3", "sts", "dynamodb"] if chance(2)}
    if chance(2):
        w.section(heading("services", "local"), services)
    if chance(10):
        w.section("[plugins]", {"endpoint": "awscli_plugin_endpoint"})
    return w.text()


def keys():
    w = Writer()
    for name in random.sample(PROFILES, random.randrange(1, 4)):
        s = identity()
        if chance(6):
            s.update(some(SETTINGS, 5))
        quoted = one([name] * 20 + [f"profile {name}", f'"{name}"'])
        w.section(f"[{quoted}]", s)
    return w.text()


ENVIRONMENT = {
    "AWS_PROFILE": PROFILES, "AWS_DEFAULT_PROFILE": PROFILES, "AWS_REGION": ["us-east-2"], "AWS_DEFAULT_REGION": ["ap-south-1"],
    "AWS_ENDPOINT_URL": ["http://127.0.0.1:1"], "AWS_ENDPOINT_URL_S3": ["http://127.0.0.1:2", ""], "AWS_ENDPOINT_URL_STS": ["http://127.0.0.1:3"],
    "AWS_IGNORE_CONFIGURED_ENDPOINT_URLS": ["true", "false"], "AWS_CA_BUNDLE": ["/ca"], "REQUESTS_CA_BUNDLE": ["/requests"],
    "AWS_ACCESS_KEY": ["OLD"], "AWS_SECRET_ACCESS_KEY": ["half"], "AWS_SESSION_TOKEN": ["token"],
    "AWS_ROLE_SESSION_NAME": ["environment"], "AWS_ROLE_ARN": ["rolee"],
    "AWS_CONFIG_FILE": ["~/.aws/config", "$HOME/.aws/config", "${HOME}/.aws/config", "HOMEDIR/none"],
}


def environment():
    env = {name: one(values) for name, values in ENVIRONMENT.items() if chance(14)}
    if chance(3):
        env["AWS_PROFILE"] = one(PROFILES)
    if chance(12):
        env.update({"AWS_ACCESS_KEY_ID": "AKIAE", "AWS_SECRET_ACCESS_KEY": "e"})
        if chance(3):
            env["AWS_SECURITY_TOKEN"] = "older"
    if chance(10):
        env["AWS_WEB_IDENTITY_TOKEN_FILE"] = "HOMEDIR/token"
    return env


def describe(credentials):
    """Returns the key of an identity, and the roles that it assumes."""
    if credentials is None:
        return ""
    fetcher = getattr(getattr(credentials, "_refresh_using", None), "__self__", None)
    if fetcher is None or not hasattr(fetcher, "_role_arn"):
        frozen = credentials.get_frozen_credentials()
        return "|".join(filter(None, [frozen.access_key, frozen.secret_key, frozen.token]))
    source = getattr(fetcher, "_source_credentials", None)
    arguments = fetcher._assume_kwargs
    name = arguments["RoleSessionName"]
    if name.startswith("AWS-CLI-session-") or name.startswith("botocore-session-"):
        name = ""
    parts = [fetcher._role_arn, arguments.get("ExternalId"), str(arguments.get("DurationSeconds") or ""), name]
    return (describe(source).split("|")[0] if source else "web") + ">" + ",".join(p or "" for p in parts)


LOADER = botocore.session.Session().get_component("data_loader")  # caches


def continues(path):
    """Reports whether a value continues on the next line. No setting does so on purpose."""
    parser = configparser.RawConfigParser()
    parser.read(path)
    sections = [parser.defaults()] + [parser[name] for name in parser.sections()]
    return any("\n" in value and not value.startswith("\n") for s in sections for value in s.values())


def read():
    session = botocore.session.Session()
    session.register_component("data_loader", LOADER)
    client = session.create_client("s3", aws_access_key_id="a", aws_secret_access_key="b")
    s3 = client.meta.config.s3 or {}
    sts = session.create_client("sts", region_name="us-east-1", aws_access_key_id="a", aws_secret_access_key="b")

    def own(url):
        return "" if ".amazonaws.com" in url or ".api.aws" in url else url

    return {
        "region": session.get_config_variable("region") or "",
        "s3": own(client.meta.endpoint_url),
        "sts": own(sts.meta.endpoint_url),
        "style": s3.get("addressing_style") or "auto",
        "accelerate": bool(s3.get("use_accelerate_endpoint")),
        "dualStack": bool(client.meta.config.use_dualstack_endpoint or s3.get("use_dualstack_endpoint")),
        "ca": session.get_config_variable("ca_bundle") or os.environ.get("REQUESTS_CA_BUNDLE") or "",
        "identity": describe(session.get_credentials()),
    }


os.makedirs(HOME + "/.aws")
open(HOME + "/token", "w").close()
refused = {}
count = 0
while count < int(sys.argv[2]):
    case = {"config": config(), "credentials": keys() if chance(2) else "", "env": environment()}
    for name in ["config", "credentials"]:
        with open(f"{HOME}/.aws/{name}", "w", newline="") as f:
            f.write(case[name].replace("HOMEDIR", HOME))
    os.environ.clear()
    env = {name: value.replace("HOMEDIR", HOME) for name, value in case["env"].items()}
    os.environ.update(env, HOME=HOME, PATH="/usr/bin:/bin", AWS_EC2_METADATA_DISABLED="true")
    try:
        if continues(HOME + "/.aws/config") or continues(HOME + "/.aws/credentials"):
            continue
        case["want"] = read()
    except Exception as err:
        refused[type(err).__name__] = refused.get(type(err).__name__, 0) + 1
        continue
    if not case["want"]["identity"]:  # AWS's SDKs read keys from these
        case["env"].pop("AWS_ACCESS_KEY", None)
        case["env"].pop("AWS_SECRET_ACCESS_KEY", None)
    count += 1
    print(json.dumps(case))
print(count, "read, refused:", refused, file=sys.stderr)
