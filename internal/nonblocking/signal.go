package nonblocking

// Signal wakes the receiver of a buffered channel, unless an earlier signal still waits there.
func Signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
