"""The mask finds each form of a secret, and keeps the structure and the equalities of the data."""

import json
import shlex
from base64 import b64encode, urlsafe_b64encode
from random import Random
from urllib.parse import quote, quote_plus
from xml.sax.saxutils import escape

import markupsafe
import msgspec
import pytest

from splitbrain.support.masking import add_run_secrets, masked, unmasked
from splitbrain.support.masking.mask import Mask
from splitbrain.support.masking.recognition import secrets_in, secrets_in_command

TOKEN = "nq7_Zq81Xw93kLm4Pt6RbV2yHd5C"
PASSWORD = "pä\"s's/w+r d\\1<&>"
STAND_IN = set("*%+^")


@pytest.mark.parametrize(
    ("name", "value", "secret"),
    [
        ("API_TOKEN", "not-a-real-token", "not-a-real-token"),
        ("PGPASSWORD", "swordfish", "swordfish"),
        ("MYSQL_PWD", "swordfish\n", "swordfish"),
        ("stripeKey", "swordfish", "swordfish"),
        ("AWS_SECRET_ACCESS_KEY", f"/{TOKEN}/x", f"/{TOKEN}/x"),
        ("AUTH", "Bearer swordfish", "swordfish"),
        ("CREDENTIALS", "admin:swordfish", "swordfish"),
        ("DATABASE_URL", "postgres://app:sword%40fish@db/app", "sword@fish"),
        ("DSN", "host=db password='sword fish'", "sword fish"),
        ("JAVA_OPTS", "-Xmx1g -Dapi.token=swordfish -server", "swordfish"),
        ("CONFIG", '{"db": {"password": "swordfish"}}', "swordfish"),
        ("CALLBACK", "https://example.test/hook?token=swordfish&x=1", "swordfish"),
        ("HOOK_URL", f"https://example.test/services/{TOKEN}", TOKEN),
        ("ANYTHING", TOKEN, TOKEN),
        ("ANYTHING", "0f8fad5b-d9cb-469f-a165-70867728950e", "0f8fad5b-d9cb-469f-a165-70867728950e"),
    ],
)
def test_a_secret_is_recognized(name, value, secret):
    assert secrets_in({name: value})[secret] == name


@pytest.mark.parametrize(
    ("arguments", "secrets"),
    [
        ("--requirepass swordfish --port 700000", {"swordfish"}),
        ("--api-token=swordfish frontend", {"swordfish"}),
        ("--db postgres://app:swordfish@db/app?a=b", {"swordfish"}),
        ("-c 'exec server --token=swordfish'", {"swordfish"}),
        (f"PGPASSWORD=swordfish server {TOKEN}", {"swordfish", TOKEN}),
        ("--no-auth --verbose --key-file server.pem keys frontend", set()),
    ],
)
def test_the_secrets_of_a_command_are_recognized(arguments, secrets):
    assert secrets_in_command(["env", *shlex.split(arguments)]).keys() == secrets


def test_ordinary_variables_are_not_secrets(tmp_path):
    variables = {
        "PATH": f"{tmp_path}/{TOKEN}/bin:/usr/bin",
        "PWD": str(tmp_path),
        "GOOGLE_APPLICATION_CREDENTIALS": f"{tmp_path}/key.json",
        "TOKEN_URL": "https://login.example.test/token",
        "TOKENIZERS_PARALLELISM": "false",
        "GITHUB_SHA": "3b16bef93c00598ccd792dd4347ea27e8512a957",
        "GIT_AUTHOR_NAME": "Ada Lovelace",
        "KEYBOARD": "us-international",
        "MACHTYPE": "x86_64-pc-linux-gnu",
        "LS_COLORS": "rs=0:di=01;34:ln=01;36:mh=00:pi=40;33",
        "PYTEST_CURRENT_TEST": "tests/test_store.py::TestLinearizableReads::test_v2 (call)",
    }
    assert secrets_in(variables) == {}


@pytest.mark.parametrize("secret", [TOKEN, PASSWORD, "sw0rd_f"])
def test_each_form_is_masked_and_restored(secret):
    mask, data = Mask({secret: "SECRET"}), secret.encode()
    texts = [secret, repr(secret)[1:-1], repr(data)[2:-1], json.dumps(secret)[1:-1], shlex.quote(f" {secret}")[2:-1]]
    forms = [*texts, *(json.dumps(text, ensure_ascii=False)[1:-1] for text in texts)]
    forms += [str(markupsafe.escape(text)) for text in texts]
    forms += [escape(secret), quote(secret), quote(secret, safe=""), quote_plus(secret), data.hex()]
    forms += [encode(data).decode().rstrip("=") for encode in (b64encode, urlsafe_b64encode)]
    for form in forms:
        assert set(mask.apply(form)) <= STAND_IN, form
        assert mask.undo(mask.apply(f"({form})")) == f"({form})"
    for user in ("a", "ab", "abc"):
        assert b"**" in mask.apply(b64encode(f"{user}:{secret}".encode()))


def test_a_part_becomes_the_same_part_of_the_stand_in_at_any_position():
    mask = Mask({TOKEN: "TOKEN"})
    stand_in = mask.apply(TOKEN)
    for start in range(len(TOKEN) - 11):
        for margin in ("." * length for length in range(8)):
            text = mask.apply(margin + TOKEN[start : start + 12])
            assert text == margin + stand_in[start : start + 12]
            assert mask.undo(text) == margin + TOKEN[start : start + 12]


@pytest.mark.parametrize("ellipsis", ["…", "..."])
def test_a_short_beginning_is_masked_before_an_ellipsis(ellipsis):
    mask = Mask({TOKEN: "TOKEN"})
    assert mask.apply(TOKEN[:7] + ellipsis) == mask.apply(TOKEN)[:7] + ellipsis
    assert mask.undo(mask.apply(TOKEN[:7] + ellipsis)) == TOKEN[:7] + ellipsis


@pytest.mark.parametrize("secret", [TOKEN, "a12345678901", "123456789012"])
def test_one_occurrence_is_found_among_many_similar_lines(secret):
    lines = "".join(f'{{"operation":{number},"time":{number * 1234567}}}\n' for number in range(3000))
    mask = Mask({secret: "TOKEN"})
    assert mask.apply(f"{lines}{secret[-12:]}\n{lines}") == f"{lines}{mask.apply(secret)[-12:]}\n{lines}"
    assert mask.apply(secret) != secret


def test_a_part_is_masked_after_a_harmless_line_of_the_same_shape():
    mask = Mask({"order-123456-x": "TOKEN"})
    assert mask.apply("order-654321-x") == "order-654321-x"
    assert set(mask.apply("order-123456-x")) <= STAND_IN


def test_distinct_secrets_stay_distinct():
    secrets = [*(f"{TOKEN}{number:03}" for number in range(8)), *(f"pw{number:04}" for number in range(1230, 1260))]
    mask = Mask(dict.fromkeys(secrets, "SAME_NAME"))
    stand_ins = [*map(mask.apply, secrets)]
    assert set("".join(stand_ins)) <= STAND_IN
    assert [*map(mask.undo, stand_ins)] == secrets


@pytest.mark.parametrize("secret", ["true", "12345678", "123456789012", "operation", "splitbrain", "xxxxxxxx", "1,2,3"])
def test_numbers_and_our_own_words_are_kept(secret):
    line = '{"format":"splitbrain","operation":[1,2,3,12345678,123456789012],"ok":true,"time":9123456789012}xxxxxxxx'
    assert Mask({secret: "KEY"}).apply(line) == line


def test_a_long_number_is_masked_in_text():
    assert "1234" not in Mask({"123456789012": "KEY"}).apply('{"pin":"123456789012"}')


def test_json_keeps_its_structure(share):
    secrets = [TOKEN, PASSWORD, '{"type":"ok","value":"nZq81Xw93kLm4Pt"}', "b1Zq81Xw93kLm4Pt6R\nt6RbV2yHd5CkLm4Zq81"]
    mask = Mask({secret: f"S{number}" for number, secret in enumerate(secrets)})
    random = Random(1)

    def piece():
        secret = random.choice(secrets)
        start, end = random.choice((0, 1, 2, 5)), random.choice((7, 13, 20, 99))
        return random.choice((secret[start:end], *'\n\t\\"…\x1b'))

    for _ in range(int(2000 * share)):
        value = "".join(piece() for _ in range(random.randint(1, 4)))
        record = json.loads(mask.apply(msgspec.json.encode({"type": "ok", "value": value, "again": [value]})))
        assert record == {"type": "ok", "value": record["value"], "again": [record["value"]]}


def test_a_run_does_not_change_the_stand_in_of_a_variable(monkeypatch):
    secret = "shared-with-a-run-7"
    monkeypatch.setenv("SHARED_TOKEN", secret)
    stand_in = masked(secret)
    add_run_secrets({secret: "set_up.token"})
    assert masked(secret) == stand_in != secret


def test_a_variable_stays_masked_after_the_program_has_removed_it(monkeypatch):
    secret = "removed-Zq81-Xw93"
    assert masked(secret) == secret
    monkeypatch.setenv("LATE_TOKEN", secret)
    stand_in = masked(secret)
    monkeypatch.delenv("LATE_TOKEN")
    assert masked(secret) == stand_in != secret
    assert unmasked(stand_in) == secret
