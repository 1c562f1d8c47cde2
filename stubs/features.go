package stubs

// nodeFeatures is what a node can do, as its handshake says. web/src/transport/node-features.ts has the same list.
type nodeFeatures struct {
	Prekeys bool // it stores prekeys
	Permits bool // it answers WatchPeer
	Marks   bool // it echoes marks, reports backlogs, and answers while a long upload arrives. compat(0.5.0)
	Recheck bool // it offers notices of lost state. compat(0.6.0)

	// Run identifies its process. With that, a re-open counts as an open if its session is gone. compat(0.5.0)
	Run string
}
