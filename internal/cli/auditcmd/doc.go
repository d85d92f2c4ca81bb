// Package auditcmd has the read-only commands that inspect and evaluate: audit, explain, describe and iam.
//
// They gather the input for packages audit, describe and iam, and print the results. The rules are in those packages.
package auditcmd
