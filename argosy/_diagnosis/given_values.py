"""Hides the values that a user gives in commands and requests: Helm's `--set`, queries, headers and bodies.

Any of them may be a credential, whatever its name, and people share reports and replay commands. Only numbers,
switches, short words, and the names of files and hosts are shown.
"""

import contextlib
import json
import os
import re
import shlex
from collections.abc import Callable, Sequence
from typing import Final
from urllib.parse import unquote_plus

from argosy._base.well_known import SECRET_PLACEHOLDER
from argosy._diagnosis.recording import secret_forms, secret_values
from argosy._diagnosis.recording.secret_values import SecretValue, SecretValues

MAX_NESTING: Final = 3
"""How deeply commands within commands, as in `sh -c`, are searched."""
SETUP_VALUE: Final = re.compile(r"\{setup\.(\w+)\}")
"""Matches the place of a value that a check's `--setup` hands over."""
_SETUP_HEADER: Final = re.compile(rf"([A-Za-z_-]{{1,20}}[ =])?{SETUP_VALUE.pattern}")
_PLAIN_HEADERS: Final = ("accept", "accept-encoding", "accept-language", "content-type", "host", "user-agent")
_TRIVIAL: Final = re.compile(r"|true|false|null|yes|no|on|off|\d{1,3}|\{\}|\[\]|\$\{\w+\}", re.IGNORECASE)
"""Matches what is no credential under any name."""
_FILLED_IN: Final = re.compile(r"\{(key|value|setup\.\w+)\}", re.IGNORECASE)
_QUANTITY: Final = re.compile(r"[-v]?\d{1,5}(\.\d{1,3}){0,2}([KMGT]i?|ms|[kmsh%])?")
_CREDENTIAL_KEY: Final = re.compile(r"pass|pwd|secret|token|cred|cookie|(key|pw|auth|\bpin)s?[\W\d]*$", re.IGNORECASE)
_NAMING_KEY: Final = re.compile(
    r"(name|namespace|override|host|domain|server|service|image|repository|registry|tag|version|class|path|ur[il]"
    r"|endpoint|addr(ess)?|account|claim|selector|zone|region|type|kind)s?[\W\d]*$",
    re.IGNORECASE,
)
_KUBERNETES_WORD: Final = re.compile(
    r"RollingUpdate|OnDelete|OrderedReady|OnFailure|IfNotPresent|ClusterIP|NodePort|LoadBalancer|ExternalName"
    r"|Read(Write(Once(Pod)?|Many)|OnlyMany)|DoNotSchedule|ScheduleAnyway|(Prefer)?NoSchedule|NoExecute|RuntimeDefault"
    r"|(Stateful|Daemon|Replica)Set|CronJob|ConfigMap|([a-z]+\.)*(kubernetes|k8s)\.io/[a-zA-Z.-]+"
)
_KNOWN_PROGRAMS: Final = ("helm", "kubectl", "kustomize", "argosy", "argosy.cli")
"""These take a credential only after a flag that `_find_rule` knows, or in an assignment or a URL."""
_SHORT_CREDENTIAL_FLAGS: Final = ("-a", "-p", "-P", "-w", "-W")
"""Redis, MySQL and LDAP clients take a password with these."""
_FLAG: Final = re.compile(
    r"-[A-Za-z0-9]{1,4}|-[a-z]{1,16}(-[a-z]{1,16})*|--[a-z][a-z\d]{0,15}([.-][a-z][a-z\d]{0,15})*|[-<>&|;\d]{1,4}"
)
_ASSIGNMENT: Final = re.compile(r"[\w./-]{1,80}=.*", re.DOTALL)
_PLACE: Final = re.compile(r".*/.*|.*:\d{2,5}|.*\.(js|ts|py|rb|sh|sql|json|ya?ml|txt|tgz)")
"""Matches a path, a host with its port, or the name of a file."""
_SETTING: Final = re.compile(r"(?:[^=,]*=\{[^}]*\})?(?:\\.|[^,])*", re.DOTALL)
"""Matches one of the comma-separated assignments of `--set`, whose value may be a list such as `{a,b}`."""
_FORM: Final = re.compile(r"[\w.%\[\]-]{1,40}=[^&=]+(&[\w.%\[\]-]{1,40}=[^&]*)*")
_URL_PASSWORD: Final = re.compile(r"(://[^/:@\s]*:)([^/\s]*)(?=@)")
_QUERY: Final = re.compile(r"(\S*/[^?\s]*\?)(\S+)")
_URL_PATH: Final = re.compile(r"(.*?://[^/]*/)([^?]*)(.*)", re.DOTALL)
_URL_TOKEN: Final = re.compile(r"(://)([^/:@\s]+)(?=@)")
_ASSIGNED_CREDENTIAL: Final = re.compile(r"((?:password|passwd|secret|token)[\w.-]*=)([^,@&]*)", re.IGNORECASE)
_ADDRESS: Final = re.compile(r"/?([a-z\d-]{1,63}\.){1,8}[a-z]{2,12}(:\d{1,5})?")


class GivenValues:
    """Replaces values with a placeholder, and collects them, so that other text that quotes them can be redacted."""

    def __init__(self, placeholder: str = SECRET_PLACEHOLDER) -> None:
        self._placeholder = placeholder
        self._hidden: list[tuple[str, str]] = []
        """Each hidden value after its key."""

    def hide_settings(self, text: str) -> str:
        """Return the argument of Helm's `--set` with placeholders."""
        return _SETTING.sub(lambda match: match[0] and self._hide_assignment(match[0]), text)

    def hide_header(self, header: str) -> str:
        """Return `NAME: VALUE` with a placeholder, unless that header never holds a credential."""
        name, colon, value = header.partition(":")
        if name.lower() in ("http", "https") and value.startswith("//"):  # Locust's -H names a host.
            return self.hide_url(header)
        if not colon or name.strip().lower() in _PLAIN_HEADERS or _SETUP_HEADER.fullmatch(value.strip()):
            return header
        if not value.strip() or value.strip() == self._placeholder:
            return header
        self._hidden.append((name, value.strip()))
        # A server may log only the token after `Bearer`, or one cookie's value.
        for part in re.split(r"[\s;,]+", value.strip()):
            self._hide("", part.partition("=")[2].strip("=") or part)
        return f"{name}: {self._placeholder}"

    def hide_secret(self, value: str) -> str:
        """Return a placeholder for a value that may be a credential, even if it looks like a word or a name."""
        return self._hide("password", value)

    def hide_url(self, text: str) -> str:
        """Return a URL or a probe's target with placeholders for its password and its query's values."""
        text = _URL_PASSWORD.sub(lambda match: match[1] + self._hide("password", match[2]), text)
        text = _URL_TOKEN.sub(lambda match: match[1] + self._hide("", match[2]), text)
        address, mark, query = text.partition("?")
        return address + mark + self._hide_form(query)

    def hide_document(self, value: object, key: str = "") -> None:
        """Collect what may be secret in a file of Helm values, which also has many settings that reports quote."""
        if isinstance(value, dict):
            for name, each in value.items():
                self.hide_document(each, str(value.get("name", name) if name == "value" else name))
        elif isinstance(value, list):
            for each in value:
                self.hide_document(each, key)
        elif isinstance(value, str | int) and (text := str(value).strip()):
            is_credential = _CREDENTIAL_KEY.search(key) and not (key.lower().endswith("key") and _is_name(text))
            if is_credential:
                self._hide(key, text)
            elif "://" in text and len(text.split()) == 1:
                self.hide_url(text)
            elif len(text.split()) == 1 and not _is_name(text) and not _has_naming_key(key):
                self._hide(key, text)

    def hide_body(self, body: str) -> str:
        """Return a request's body with placeholders for the values of JSON or a form, or else for all of it."""
        if body.startswith("@"):  # It names a file.
            return body
        with contextlib.suppress(ValueError, RecursionError):
            if isinstance(parsed := json.loads(body), dict | list):
                shown = self._hide_json("", parsed)
                return body if shown == parsed else json.dumps(shown)
        return self._hide_form(body) if _FORM.fullmatch(body) else self._hide("", body)

    def hide_command(self, words: Sequence[str], depth: int = 0) -> list[str]:
        """Return a command's words with a placeholder for each argument that is not plainly harmless."""
        shown, is_known = [], False
        is_mysql = any(os.path.basename(each).startswith(("mysql", "mariadb")) for each in words)
        for at, (before, word) in enumerate(zip(["", *words], words, strict=False)):
            is_program = at == depth == 0 and "=" not in word and not word.startswith("-")
            # A wrapper such as `env` may come before the program, and `kubectl exec --` is followed by another.
            is_known = os.path.basename(word) in _KNOWN_PROGRAMS or (is_known and word != "--")
            flag, equals, attached = word.partition("=")
            if is_program:
                shown.append(word)
            elif is_mysql and word.startswith("-p"):  # For another program, `-plaintext` is a flag.
                shown.append(f"-p{self.hide_secret(word[2:])}")
            elif equals and (hide := self._find_rule(flag, is_known)):
                shown.append(f"{flag}={hide(attached)}")
            elif not word.startswith("--") and (hide := self._find_rule(before, is_known)):
                shown.append(hide(word))
            else:
                shown.append(self._hide_word(word, depth, is_known))
        return shown

    def redact(self, text: str) -> str:
        """Return a program's output without the values that have been hidden so far, in any of their forms."""
        values = SecretValues()
        values.add(_to_secret(value) for _, value in self._hidden)
        return values.replace(text)

    def remember(self) -> None:
        """Keep the hidden values out of all that this process writes for sharing.

        Those that name a host or an object are left, because a report could not do without them.
        """
        secret_values.known.add(_to_secret(value) for key, value in self._hidden if not _is_naming(key, value))

    def _find_rule(self, flag: str, is_known: bool) -> Callable[[str], str] | None:
        match flag:
            case "--set" | "--set-string":
                return self.hide_settings
            case "--set-json" | "--set-literal" | "--from-literal":
                return self._hide_assignment
            case "-H" | "--header":
                return self.hide_header
            case "-d" | "--data" | "--data-raw" | "--data-binary" | "--data-urlencode":
                return self.hide_body
            case "--json" | "--body" | "--post-data" | "--body-data":
                return self.hide_body
            case "--contains" | "--once":
                return lambda text: self._hide("", text)
            case "-p" | "--patch" if is_known:
                return self.hide_body
            case "-u" | "--user" | "--proxy-user" if not is_known:
                return self._hide_login
            case "-l" | "--selector" if is_known:
                return str
            case "-h" | "--host" | "--server":
                return lambda text: text if _is_name(text) else self._hide_word(text, MAX_NESTING, is_known)
            case "-b" | "--cookie":
                return self._hide_credential
        is_short = flag in _SHORT_CREDENTIAL_FLAGS and not is_known
        if is_short or (flag.startswith("-") and _FLAG.fullmatch(flag) and _CREDENTIAL_KEY.search(flag)):
            return self._hide_credential
        return None

    def _hide_credential(self, text: str) -> str:
        """Hide what follows a flag such as `--password` or `-p`, unless it is another flag, a port or a file."""
        if (
            re.fullmatch(r"-[A-Za-z]|\d{1,5}", text)
            or _is_path(text)
            or ("/" in text and _is_name(text.lstrip("./")))
        ):
            return text
        for part in re.split(r"[\s;]+", text):  # It may be a list of cookies.
            self._hide("", part.partition("=")[2].strip("="))
        return self.hide_secret(text)

    def _hide_login(self, text: str) -> str:
        user, colon, password = text.partition(":")
        return self._hide_argument(user) + colon + self.hide_secret(password)

    def _hide_argument(self, word: str) -> str:
        """Hide an argument of a program that may take a credential anywhere."""
        if re.fullmatch(r"\$[A-Z_]+", word):  # A shell within the command fills it in.
            return word
        if _is_path(word) or _ADDRESS.fullmatch(word) or (_PLACE.fullmatch(word) and _is_name(word.lstrip("./~"))):
            return word
        return self._hide("", word)

    def _hide_word(self, word: str, depth: int, is_known: bool) -> str:
        if len(word.split()) > 1 and depth < MAX_NESTING:
            with contextlib.suppress(ValueError):
                inner = shlex.split(word)
                for given, shown in zip(inner, self.hide_command(inner, depth + 1), strict=True):
                    # Replacing in place keeps the script's operators, but cannot find what is partly quoted.
                    if given != shown and given not in word:
                        return self._placeholder
                    word = word.replace(given, shown)
                return word
        if _FLAG.fullmatch(word):
            return word
        if _ASSIGNMENT.fullmatch(word):
            key, _, value = word.partition("=")
            if key.startswith("-") and _FLAG.fullmatch(key):
                return f"{key}={self._hide_word(value, MAX_NESTING, is_known)}"
            if not key.startswith("-"):
                is_harmless = _is_path(value) or (is_known and _is_naming(key, value))  # It may be an image.
                return word if is_harmless else self._hide_assignment(word)
        if _QUERY.fullmatch(word) or "://" in word:
            word = self.hide_url(word)
            if not is_known and (url := _URL_PATH.fullmatch(word)):  # A webhook's path has its token.
                parts = (part if _is_name(part) else self._hide("", part) for part in url[2].split("/"))
                word = url[1] + "/".join(parts) + url[3]
        elif not is_known:
            if re.match(r"-[A-Za-z].", word):  # A short flag has its value attached, as in `mysql -pSECRET`.
                return word[:2] + (self._find_rule(word[:2], is_known) or self._hide_argument)(word[2:])
            return self._hide_argument(word)
        return _ASSIGNED_CREDENTIAL.sub(lambda match: match[1] + self._hide("password", match[2]), word)

    def _hide_assignment(self, text: str) -> str:
        key, equals, value = text.partition("=")
        if not equals or not value.strip("="):  # It may be a value alone, such as base64 with its padding.
            return text if equals and not value and re.search(r"^[a-z]+$|\.", key) else self._hide("", text)
        return f"{key}={self._hide(key, value)}"

    def _hide_form(self, text: str) -> str:
        return "&".join(map(self._hide_assignment, text.split("&")))

    def _hide_json(self, key: str, value: object) -> object:
        if isinstance(value, dict):
            return {name: self._hide_json(name, each) for name, each in value.items()}
        if isinstance(value, list):
            return [self._hide_json(key, each) for each in value]
        text = value if isinstance(value, str) else json.dumps(value)
        return value if self._hide(key, text) == text else self._placeholder

    def _hide(self, key: str, value: str) -> str:
        if value == self._placeholder or _is_plain(key, value):
            return value
        # A program may quote the value as it has decoded it, or only one item of a list.
        items = value[1:-1].split(",") if value.startswith("{") and value.endswith("}") else []
        forms = {value, unquote_plus(value), re.sub(r"\\(.)", r"\1", value), value.strip('"'), *items}
        if "://" in value:
            self.hide_url(value)
        forms.update(_FILLED_IN.split(value)[::2])
        self._hidden += [(key, each) for each in forms if not _is_plain(key, each)]
        return self._placeholder


def _is_naming(key: str, value: str) -> bool:
    """Return whether a value is the name of a host, an object or a path, to judge by its form and its key."""
    if _CREDENTIAL_KEY.search(key):
        return False
    # Without a key, as in a command's arguments, most such values are names, and errors must be able to quote them.
    return _is_name(value) and (not key or not set(value).isdisjoint("/.:"))


def _has_naming_key(key: str) -> bool:
    """Return whether a key says that its value is a name. `existingSecret` does, and `existingPassword` does not."""
    if re.search(r"existing\w*secret$|secret_?(name|ref)$", key, re.IGNORECASE):
        return True
    return _NAMING_KEY.search(key) is not None and not _CREDENTIAL_KEY.search(key)


def _is_path(word: str) -> bool:
    return os.path.lexists(word.removeprefix("@"))


def _is_plain(key: str, value: str) -> bool:
    # What is filled in later is no secret, and the rest of the value is judged without it.
    value = _FILLED_IN.sub("", value)
    if _TRIVIAL.fullmatch(value) or _KUBERNETES_WORD.fullmatch(value):
        return True
    if _has_naming_key(key) and _is_name(value):
        return True
    if _CREDENTIAL_KEY.search(key):
        return False
    return (
        len(value) < secret_forms.MIN_SECRET_CHARS or secret_forms.is_word(value) or bool(_QUANTITY.fullmatch(value))
    )


def _is_name(value: str) -> bool:
    return secret_forms.is_name(value.removeprefix("/")) or bool(_ADDRESS.fullmatch(value))


def _to_secret(value: str) -> SecretValue:
    # Under this key, no value is spared for looking like a word or a name.
    return SecretValue("", "password", value.encode(errors="surrogateescape"))
