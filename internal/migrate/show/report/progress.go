package report

import "github.com/muster-dev/muster/internal/migrate/show/page"

// PutProgress puts the sections of the report that grow while a run is under way into another page: probes and steps.
func (m Migration) PutProgress(p *page.Page) {
	m.availabilityCharts(p)
	m.renderSteps(p)
}
