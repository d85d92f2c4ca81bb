package redact

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"strings"
	"testing"
)

func TestSecretsAreRedactedHoweverTheyAreWritten(t *testing.T) {
	for line, want := range map[string]string{
		`export S3_SECRET_ACCESS_KEY=sesame`:                    `export S3_SECRET_ACCESS_KEY=(secret)`,
		`{"password": "open sesame", "user": "root"}`:           `{"password": (secret), "user": "root"}`,
		`protokube --gossip-secret sesame --v=4`:                `protokube --gossip-secret (secret) --v=4`,
		`join --token 'open sesame'`:                            `join --token (secret)`,
		`Authorization: Bearer sesame`:                          `Authorization: Bearer (secret)`,
		`Authorization: Basic c2VzYW1l`:                         `Authorization: Basic (secret)`,
		`the password is sesame`:                                `the password is (secret)`,
		`https://b/x?X-Amz-Credential=a/b&X-Amz-Signature=c&d`:  `https://b/x?X-Amz-Credential=(secret)&X-Amz-Signature=(secret)&d`,
		`Post "http://prom/q?api_key=sesame": refused`:          `Post "http://prom/q?api_key=(secret)": refused`,
		`got eyJhIjoxfQ.eyJiIjoyfQ.c2ln`:                        `got (secret)`,
		`the security token included in the request is expired`: `the security token included in the request is expired`,
	} {
		if got := Text(line); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
}

func TestAKeyIsRedactedLineByLine(t *testing.T) {
	der, err := x509.MarshalPKCS8PrivateKey(ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)))
	if err != nil {
		t.Fatal(err)
	}
	line := strings.Split(string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})), "\n")[1]
	if got, want := Text("cloud-init[812]: "+line), "cloud-init[812]: (secret)"; got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
	for _, line := range []string{
		"ExpiredToken: The security token included in the request is expired",
		"--token-file /etc/token password_file=/etc/password",
		"/home/Ann/Projects/Infrastructure2026/Clusters/Production",
		"sha256 " + strings.Repeat("0a", 32),
		"LaunchTemplate/control-plane-us-east-1a.masters.atlas.k8s.local",
		"AnErrorWhoseNameIsAsLongAsALineOfAKeyAndSaysWhatIsWrong",
	} {
		if got := Text(line); got != line {
			t.Errorf("got  %s\nwant %s", got, line)
		}
	}
}

func TestAReferenceToASecretIsNoSecret(t *testing.T) {
	for text, want := range map[string]bool{
		`curl -H "Authorization: Bearer sesame" http://x`:          true,
		`check --password=sesame --user=$USER`:                     true,
		`sh -c 'curl -H "Authorization: Bearer $TOKEN" http://x'`:  false,
		`sh -c 'check --password="${PASSWORD}" --token $(cat /t)'`: false,
	} {
		if got := HasSecret(text); got != want {
			t.Errorf("HasSecret(%s) = %v", text, got)
		}
	}
}

func TestTheCauseOfAnErrorStaysAfterANameThatMentionsSecretsOrTokens(t *testing.T) {
	for _, line := range []string{
		`pod kube-system/external-secrets-abc: is pending`,
		`evict external-secrets/external-secrets-7d9f8-x7k2p: Internal error occurred`,
		`list PodDisruptionBudgets of external-secrets: etcdserver: leader changed`,
		`is not ready (secrets-store: CrashLoopBackOff, token-refresher: ErrImagePull)`,
		`Deployment external-secrets/external-secrets has 1 of 2 pods ready: pod external-secrets-7d9f8-x7k2p on node i-1 is starting`,
		`muster migrate --ignore-pod 'vault/token-refresher-?????' --ignore-pod='secrets/password-[0-9]*' --yes`,
		`pod web-0 has a container web that cannot start: CreateContainerConfigError: secret "db-password" not found`,
		`has a container api-token that cannot start: CreateContainerConfigError: couldn't find key token in Secret shop/db`,
		`gate "check-token": fail: exit code 1`,
		`look at secrets.k8s.local: throttled`,
		`failed to get API token: operation error ec2imds: GetToken`,
		`read secret: not found`,
		`kops update cluster --lifecycle-overrides=Keypair=ExistsAndValidates,Secret=ExistsAndValidates,Disk=ExistsAndWarnIfChanges --yes`,
		`kops update cluster --lifecycle-overrides Keypair=ExistsAndValidates,Secret=ExistsAndValidates --target=terraform`,
		`invalid bearer token, service account token has expired`,
		`up=http://token-metrics:9090|up|> 0`,
		`Get "https://secretsmanager.us-east-1.amazonaws.com:443/": EOF`,
	} {
		if got := Text(line); got != line {
			t.Errorf("got  %s\nwant %s", got, line)
		}
	}
}

func TestASecretIsRedactedNextToAHarmlessName(t *testing.T) {
	for line, want := range map[string]string{
		`external-secrets: password: sesame`:        `external-secrets: password: (secret)`,
		"secret:\n  password: sesame":               "secret:\n  password: (secret)",
		`http://token-metrics:9090/?api_key=sesame`: `http://token-metrics:9090/?api_key=(secret)`,
		`token_file=/etc/token&password=sesame`:     `token_file=/etc/token&password=(secret)`,
		`gossip-secret: sesame is in use`:           `gossip-secret: (secret) is in use`,
		`secret-access-key: sesame`:                 `secret-access-key: (secret)`,
		`token-of-prod: s3same`:                     `token-of-prod: (secret)`,
		`"external-secrets": "sesame"`:              `"external-secrets": (secret)`,
		`external-secrets=sesame`:                   `external-secrets=(secret)`,
		`DB_SECRET_PROD: sesame`:                    `DB_SECRET_PROD: (secret)`,
		`db-password-prod: sesame`:                  `db-password-prod: (secret)`,
		`password: invalid`:                         `password: (secret)`,
		`Authorization: Token sesame`:               `Authorization: Token (secret)`,
	} {
		if got := Text(line); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
}

func TestTheURLOfAChatsWebhookIsASecret(t *testing.T) {
	const admission = `Post "https://policy-webhook.policy.svc:443/validate": timeout`

	for text, want := range map[string]string{
		"Tags {alerts: https://hooks.slack.com/services/T0/B0/HUSH, team: shop}": "Tags {alerts: https://hooks.slack.com/(secret), team: shop}",
		"https://shop.webhook.office.com/webhookb2/HUSH":                         "https://shop.webhook.office.com/(secret)",
		"https://discord.com/api/webhooks/1/HUSH":                                "https://discord.com/api/webhooks/(secret)",
		admission: admission,
	} {
		if got := Text(text); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
