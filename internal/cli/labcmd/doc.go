// Package labcmd has the commands that run a simulated cluster on this machine: lab and rehearse.
//
// The only process that it starts is the lab's background supervisor. Package lab runs the nodes, package rehearse
// migrates them, and package labctl controls a running lab. No command here changes a real cluster.
package labcmd
