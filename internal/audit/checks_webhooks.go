package audit

import "github.com/muster-dev/muster/internal/shell"

const (
	webhookDeadlocks = "MU726"
	webhookIsARisk   = "MU727"
	webhookPractices = "https://kubernetes.io/docs/concepts/cluster-administration/admission-webhooks-good-practices/"
)

// GapWebhooks is what is unknown if the webhook configurations were not read.
const GapWebhooks = "admission webhooks that fail closed"

// A Webhook is an admission webhook that fails closed for a request without which it cannot be reached.
type Webhook struct {
	// Kind and Configuration name the object that has the webhook, as kubectl does.
	Kind, Configuration, Name string
	// Risk continues "the webhook".
	Risk string
	// BlocksWorkers and BlocksControlPlane say whose replacement would bring the harm about. Both are false if it is only possible.
	BlocksWorkers, BlocksControlPlane bool
	// ThreatensControlPlane is true if the harm is at least possible when the control plane is replaced.
	ThreatensControlPlane bool
	// Patch is a strategic merge patch with which the check passes, and Exempts is what it exempts. Both are empty if there is none.
	Patch, Exempts string
}

// ID returns the ID of the webhook's finding.
func (w Webhook) ID() string {
	if w.BlocksWorkers || w.BlocksControlPlane {
		return webhookDeadlocks
	}

	return webhookIsARisk
}

// String describes the webhook and its risk.
func (w Webhook) String() string { return "webhook " + w.Name + " fails closed, and " + w.Risk }

// Fix says what to do.
func (w Webhook) Fix(t shell.Target) string {
	object := w.Kind + "/" + w.Configuration
	if w.Patch == "" {
		return "get its pods ready, or remove the webhook if nothing uses it: " + t.Kubectl("edit %s", object).String()
	}

	return "exempt " + w.Exempts + ": " + t.Kubectl("patch %s --patch %s", object, w.Patch).String() +
		". Helm, GitOps or the webhook's own controller may revert that, so change their settings too"
}

func checkWebhooks(in Input, r *Report) {
	for _, w := range in.Inspection.Run.Webhooks {
		f := r.addFinding(w.ID(), w.Name, "%s", w)
		f.Next = w.Fix(in.Shell())
		if f.ID == webhookDeadlocks {
			f.Blocks = in.stageReplacing(w.BlocksWorkers)
		}
	}
}
