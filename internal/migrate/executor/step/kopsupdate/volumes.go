package kopsupdate

import (
	"slices"

	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/change/drift"
	"github.com/muster-dev/muster/internal/migrate/tool/kopsbin"
)

// leaveOutVolumes drops the changes to etcd's volumes from a preview, since the update does not make them. They stay if all of them only
// respell a label, without which kOps would list a change after every migration on GCE.
func (p *Previewed) leaveOutVolumes(logf func(string)) {
	if p.onlyRespellsLabels() {
		return
	}

	for _, c := range p.Changes {
		if c.ModifiesVolume() && c.Effect != drift.Neutral && c.Effect != drift.Doubtful {
			logf("Muster changes no volume of etcd, and leaves this to your next kops update cluster: " + c.String())
		}
	}
	p.Changes = slices.DeleteFunc(p.Changes, drift.Change.ModifiesVolume)
}

// onlyRespellsLabels reports whether the preview has found every volume, and lists a respelled label and no other change to any.
func (p Previewed) onlyRespellsLabels() bool {
	isOther := func(c drift.Change) bool { return kops.IsVolumeTask(c.Resource.Type) && !c.RespellsMemberLabel() }
	return slices.ContainsFunc(p.Changes, drift.Change.RespellsMemberLabel) && !slices.ContainsFunc(p.Changes, isOther)
}

// kopsForVolumes returns the kOps of the update, which may write the disks if it only respells their labels.
func (p Previewed) kopsForVolumes() *kopsbin.Kops {
	k := *p.Kops
	if p.onlyRespellsLabels() {
		k.Unprotected = []string{kops.DiskTask}
	}
	return &k
}
