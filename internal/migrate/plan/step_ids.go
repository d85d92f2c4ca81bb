package plan

// The IDs of steps. Plan files and journals store their text, and people type it.
const (
	StepMakeBalancer  = "make-balancer"
	StepExpose        = "expose"
	StepHoldAddresses = "hold-addresses"
	StepServe         = "serve"
	StepProve         = "prove"

	StepKeepDNSController    = "keep-dns-controller"
	StepReleaseDNSController = "release-dns-controller"

	StepPublish      = "publish"
	StepWithdraw     = "withdraw"
	StepAddPolicy    = "add-policy"
	StepRemovePolicy = "remove-policy"

	StepSetNone     = "set-none"
	StepUnsetNone   = "unset-none"
	StepAddAgent    = "add-agent"
	StepRemoveAgent = "remove-agent"

	StepPreserveHosts   = "preserve-hosts"
	StepUnpreserveHosts = "unpreserve-hosts"

	StepUpdateWorkers       = "update-workers"
	StepUpdateWorkersHeld   = "update-workers-held"
	StepCanary              = "canary"
	StepRollWorkers         = "roll-workers"
	StepUpdateControlPlane  = "update-control-plane"
	StepRollControlPlane    = "roll-control-plane"
	StepRestoreWorkers      = "restore-workers"
	StepRestoreControlPlane = "restore-control-plane"

	StepRemoveDNSController = "remove-dns-controller"
	StepNarrow              = "narrow"
	StepClosePorts          = "close-ports"
	StepDropClassic         = "drop-classic"
	StepScrub               = "scrub"
)
