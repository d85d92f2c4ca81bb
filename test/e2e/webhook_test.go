//go:build linux

package e2e

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"math/big"
	"os"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"

	"github.com/muster-dev/muster/internal/kube/typed"
)

const webhookName = "pods.policy.example.com"

// migrateWithAWebhook migrates a cluster whose only API server reaches a webhook through the pod network, although that webhook has to
// admit the pods of the pod network.
func migrateWithAWebhook(c *cluster) {
	laptop := c.newDesk("laptop")
	laptop.installWebhook()

	laptop.paste(laptop.expectWebhookBlocker())
	c.must(c.checkWebhookDecides())

	oldNode := c.running(controlPlane)[0]
	api := c.probeRepeatedly(readFromEtcd)
	exempted := c.probeRepeatedly(createPodIn(metav1.NamespaceSystem))
	covered := c.probeRepeatedly(createPodIn(metav1.NamespaceDefault))
	laptop.migrateToTheEnd()

	returned := api.firstSuccessAfter(api.firstFailureAfter(oldNode.Terminated()))
	_, returnedForClients := c.ledger.longestGapBetween(oldNode.Terminated(), time.Now())
	c.logf("the new API server has answered from %s, and through the load balancer from %s", c.clock(returned), c.clock(returnedForClients))
	c.figure("balancer-after", "%.0fs", returnedForClients.Sub(returned).Seconds())

	// The new API server reaches the webhook only when the pod network's agent has been scheduled on its node.
	announced := period{oldNode.Terminated(), oldNode.Terminated().Add(c.announcedScheduling())}
	c.wantPodsCreatedWithin(announced, metav1.NamespaceSystem, exempted, returned)
	c.wantPodsCreatedWithin(announced, metav1.NamespaceDefault, covered, returned)
	c.must(c.checkWebhookDecides())
	c.wantMigrated()
}

func (d desk) installWebhook() {
	manifest, err := os.ReadFile("testdata/webhook.yaml")
	d.must(err)
	cert, key := d.newCertificate("engine.policy.svc")
	filled := strings.NewReplacer("$CERT", cert, "$KEY", key).Replace(string(manifest))

	d.paste("kubectl apply --filename " + d.writeFile("webhook.yaml", []byte(filled)))
	d.paste("kubectl rollout status --namespace policy deployment/engine --timeout=5m")
	d.await("the webhook", 2*time.Minute, d.checkWebhookDecides)
}

// newCertificate returns a self-signed certificate and its key, as a Secret has them.
func (c *cluster) newCertificate(host string) (cert, key string) {
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	c.must(err)
	keyDER, err := x509.MarshalECPrivateKey(private)
	c.must(err)

	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), DNSNames: []string{host}, IsCA: true, BasicConstraintsValid: true,
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(24 * time.Hour),
	}
	certDER, err := x509.CreateCertificate(rand.Reader, template, template, private.Public(), private)
	c.must(err)

	encode := func(kind string, der []byte) string {
		return base64.StdEncoding.EncodeToString(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
	}
	return encode("CERTIFICATE", certDER), encode("EC PRIVATE KEY", keyDER)
}

// expectWebhookBlocker checks that muster migrate refuses to start and changes nothing. It returns the printed fix.
func (d desk) expectWebhookBlocker() (fix string) {
	before := len(d.aws.OperatorWrites())

	term := d.migrate()
	for term.Expect(downloadQuestion+"|^BLOCKERS$") != "BLOCKERS" {
		term.Type("yes\n")
	}
	term.WantExit(exitRefused)

	d.wantWords("the refusal", term.String(), "webhook "+webhookName, "nothing was changed")
	if writes := d.aws.OperatorWrites()[before:]; len(writes) > 0 {
		d.Errorf("the refusal has changed something: %v", writes)
	}

	fix = printedCommand(term.String(), "kubectl")
	if fix == "" {
		d.Fatal("the refusal has no kubectl command")
	}
	return fix
}

// checkWebhookDecides returns an error unless the webhook admits a pod of the default namespace, and refuses a forbidden one.
func (c *cluster) checkWebhookDecides() error {
	if err := submitPod(c.Context(), c.kube, metav1.NamespaceDefault, nil); err != nil {
		return err
	}

	err := submitPod(c.Context(), c.kube, metav1.NamespaceDefault, map[string]string{"forbidden": "true"})
	isDenied := err != nil && strings.Contains(err.Error(), "denied the request")
	if !isDenied {
		return fmt.Errorf("the webhook has not refused a forbidden pod; the error is: %w", err)
	}
	return nil
}

// submitPod takes a pod through admission. It is a dry run, so that Muster finds no pods of the test's.
func submitPod(ctx context.Context, client typed.Client, namespace string, labels map[string]string) error {
	pod := &corev1.Pod{
		Name: "submitted", Labels: labels,
		Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "web", Image: "registry.test/web:1.0"}}},
	}
	_, err := client.CoreV1().Pods(namespace).Create(ctx, pod, metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}})
	return err
}

// An apiProbe makes one request.
type apiProbe func(context.Context, typed.Client) error

func createPodIn(namespace string) apiProbe {
	return func(ctx context.Context, client typed.Client) error { return submitPod(ctx, client, namespace, nil) }
}

func readFromEtcd(ctx context.Context, client typed.Client) error {
	return client.CoreV1().RESTClient().Get().Resource("namespaces").Name(metav1.NamespaceDefault).Do(ctx).Error()
}

// probeResults are the answers to an [apiProbe], in order.
type probeResults struct {
	c   *cluster
	mu  sync.Mutex
	all []probeResult
}

type probeResult struct {
	at  time.Time
	err error
}

// probeRepeatedly repeats a request until the scenario ends, with a second's pause. After a failure it reconnects.
func (c *cluster) probeRepeatedly(probe apiProbe) *probeResults {
	results := &probeResults{c: c}
	config := rest.CopyConfig(c.api) // its dialer keeps clients from sharing a connection
	config.Timeout = 3 * time.Second

	c.background(func(ctx context.Context) error {
		for ctx.Err() == nil {
			client, err := typed.New(config)
			if err != nil {
				return err
			}

			for ; err == nil; time.Sleep(time.Second) {
				err = probe(ctx, client)
				results.mu.Lock()
				results.all = append(results.all, probeResult{time.Now(), err})
				results.mu.Unlock()
			}
			typed.CloseIdleConnections(client)
		}
		return nil
	})

	return results
}

func (r *probeResults) firstSuccessAfter(t time.Time) time.Time { return r.firstAfter(t, true).at }
func (r *probeResults) firstFailureAfter(t time.Time) time.Time { return r.firstAfter(t, false).at }

// firstAfter returns the first success or failure after a time. The scenario cannot go on without one.
func (r *probeResults) firstAfter(t time.Time, success bool) probeResult {
	r.mu.Lock()
	defer r.mu.Unlock()

	for _, result := range r.all {
		if result.at.After(t) && (result.err == nil) == success {
			return result
		}
	}

	r.c.Fatalf("no request after %s has had the outcome success=%t", r.c.clock(t), success)
	return probeResult{}
}

// wantPodsCreatedWithin checks that a namespace's first pod after the API's return was admitted within the announced outage.
func (c *cluster) wantPodsCreatedWithin(announced period, namespace string, attempts *probeResults, returned time.Time) {
	admitted := attempts.firstSuccessAfter(returned)
	took, allowed := admitted.Sub(announced.from), announced.to.Sub(announced.from)

	c.logf("pods could be created in %s %.0f s after the API's return", namespace, admitted.Sub(returned).Seconds())
	c.figure("pods-created-after."+namespace, "%.0fs", admitted.Sub(returned).Seconds())
	c.figure("no-pods."+namespace, "%.0fs/%.0fs", took.Seconds(), allowed.Seconds())
	if took > allowed {
		c.Errorf("no pod could be created in %s until %.0f s after the termination, and the plan has announced %v; the first error after the API's return was: %v",
			namespace, took.Seconds(), allowed, attempts.firstAfter(returned, false).err)
	}
}
