package redact

import (
	"strings"
	"testing"
)

func TestADiffHidesASecretInEveryFormAndShowsThatItChanged(t *testing.T) {
	for name, form := range map[string]string{
		"plain":                "gossip:\n  secret: HUSH, HUSH} HUSH\n",
		"plain, over lines":    "gossip:\n  secret: HUSH\n\n    HUSH\n",
		"on the next line":     "gossip:\n  secret:\n    HUSH\n",
		"literal block":        "gossip:\n  secret: |\n    HUSH\n\n    # HUSH\n    a: HUSH\n",
		"folded block":         "gossip:\n  secret: >2- # comment\n     HUSH\n    HUSH\n",
		"in a list":            "gossip:\n- secret: |\n    HUSH\n",
		"double quotes":        "gossip:\n  \"secret\" : \"HUSH\\\" \\\n  HUSH\"\n",
		"single quotes":        "gossip:\n  'secret': 'HUSH''\n\n HUSH'\n",
		"tag and anchor":       "gossip:\n  secret: !!str &a \"HUSH\n HUSH\"\n",
		"flow map":             "gossip: {secret: HUSH HUSH, a: b}\n",
		"flow map, over lines": "gossip: {\n  secret: HUSH\n HUSH\n }\n",
		"JSON":                 "gossip: {\"secret\":\"HUSH,}HUSH\"}\n",
		"alias":                "größe: &a |\n  HUSH\ngossip:\n  secret: *a\n",
		"explicit key":         "gossip:\n  ? secret\n  : HUSH\n    HUSH\n",
		"escaped key":          "gossip:\n  \"s\\x65cret\": HUSH\n",
		"line ends of Windows": "gossip:\r\n  secret: |\r\n    HUSH\r\n\r\n    HUSH\r\n",
		"commented out":        "# secret: HUSH\n",
		"not YAML":             "a: [\ngossip:\n  secret: |\n    HUSH\n",
		"an embedded file":     "content: |\n  password: HUSH\n",
		"URL":                  "proxy: http://HUSH:HUSH@proxy:3128\n",
		"URL with @ and /":     "a: http://me:HUSH@HUSH@proxy\nb: http://me:HUSH/HUSH@proxy\n",
		"a proxy's host":       "httpProxy:\n  host: me:HUSH@proxy\n",
	} {
		before := form + "next: visible\n"
		added, changed := Diff("f", "", before), Diff("f", before, strings.ReplaceAll(before, "HUSH", "HUSH2"))
		if strings.Contains(added+changed, "HUSH") || strings.Contains(added+changed, "\x00") || !strings.Contains(changed, notShown) {
			t.Errorf("%s:\n%s%s", name, added, changed)
		}
		if !strings.HasSuffix(added, "+next: visible\n") || strings.Count(added, "\n+") != 1+strings.Count(before, "\n") {
			t.Errorf("%s: other lines are lost:\n%s", name, added)
		}
	}
}

func TestADiffShowsWhatIsNoSecret(t *testing.T) {
	for _, line := range []string{
		"secretStore: s3://state/secrets", "image: https://registry:443/agent@sha256:0a", "url: https://example.com/a@b", "owner: me@example.com",
		`policy: '{"Resource": "arn:aws:secretsmanager:us-east-1:123456789012:secret:app-*"}'`,
	} {
		if diff := Diff("f", "", line+"\n"); !strings.Contains(diff, line) {
			t.Errorf("%q is shown as\n%s", line, diff)
		}
	}
}
