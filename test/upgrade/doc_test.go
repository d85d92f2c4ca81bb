// Package upgrade_test compares Muster's verdict on generated cluster specs with that of the real kOps 1.36 and 1.37.
//
// The specs are made of testdata/base.yaml and the variants in testdata/variants.yaml. testdata/verdicts.txt records what
// kops update cluster, without --yes, answered for each. go test compares Muster with that record; make test-kops FULL=1 IN=test/upgrade asks the
// binaries again. Likewise testdata/fixes.txt records the printed fixes that kOps has applied, and accepted the result of. kOps talks to a fake of an empty AWS account, so only specs for AWS are covered.
package upgrade_test
