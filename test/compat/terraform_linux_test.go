package compat

import (
	"os"
	"path"

	"github.com/muster-dev/muster/internal/testing/terraformtest"
)

// terraformOutputs has the file with the output of each command in terraform/exit-codes.txt.
var terraformOutputs = map[string]string{
	"muster terraform targets --plan plan.yaml --target-dir . -o json":                               "resources.json",
	"muster terraform targets --plan plan.yaml --target-dir . --step expose -o json":                 "targets.json",
	"muster terraform targets --plan plan.yaml --target-dir . --step expose":                         "targets.txt",
	"muster terraform check saved-safe.json --plan plan.yaml --target-dir . --step expose -o json":   "check-safe.json",
	"muster terraform check saved-unsafe.json --plan plan.yaml --target-dir . --step expose -o json": "check-unsafe.json",
}

// checkTerraformCommands runs the released commands again, among the files of kOps's test cluster gossip-aws.
func checkTerraformCommands(w *workdir) {
	w.dir = w.path("terraform")
	w.must(os.CopyFS(w.dir, os.DirFS(terraformtest.Golden(w, "gossip-aws"))))
	w.run(0, "muster plan -f in-v1alpha2.yaml --via terraform -o plan.yaml")
	for _, c := range w.releasedCommands("exit-codes.txt", terraformOutputs) {
		if today := w.run(c.code, c.line).stdout; path.Ext(c.output) == ".json" {
			w.keepsFields(c.output, today)
		} else {
			w.keepsLines(c.output, today)
		}
	}
}
