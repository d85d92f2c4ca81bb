// Package notify wakes a goroutine without waiting for it.
package notify

// Send sends to a channel of capacity one unless it is full.
func Send(ch chan<- struct{}) {
	select {
	case ch <- struct{}{}:
	default:
	}
}
