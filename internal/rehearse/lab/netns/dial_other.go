//go:build !linux

package netns

import (
	"context"
	"net"
)

// Dial would connect from the node's network namespace. It always fails here: namespaces need Linux.
func (node *Node) Dial(context.Context, string, string) (net.Conn, error) { return nil, Check() }
