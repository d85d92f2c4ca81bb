// Package clustercmd has the commands that create and change a cluster's configuration: get, create, edit, replace,
// export, validate and install for the spec in a state store, and init and token for clusters that kOps did not create.
//
// They call neither the cloud nor nodes: package auditcmd shows the running cluster, and package migratecmd changes it.
// Nothing is written to a state store without --yes or a confirmation on the terminal.
package clustercmd
