package node

import "github.com/hyroute/hyroute/runtime/frame"

// handlesPerPeer is how many handles a client may define for each connected runtime that it has named. The spare ones
// cover the peers that have left, and those that it names before the next grant reaches it.
const handlesPerPeer = 4

// A handleGrant lets a client with many peers define handles above frame.MaxHandle. The node reports a departure only
// for a handle, so a backend that had to reuse them could not tell which of its clients are still connected. The grant
// follows the connected peers, so that made-up names cannot fill the node's memory.
type handleGrant struct {
	highest uint64 // 0: none was given
	names   uint64 // NAMEs since the last review
}

// maxHandle returns the highest handle that the client may define.
func (r *relay) maxHandle() uint64 {
	if r.client.socket.inProcess() {
		return frame.MaxServerHandle
	}
	return max(frame.MaxHandle, r.grant.highest)
}

// reviewGrant counts a NAME, and now and then raises the grant. Each review repeats the NOTICE, which can be dropped.
func (r *relay) reviewGrant(named *route) {
	r.grant.names++
	if r.grant.names <= r.maxHandle()/handlesPerPeer || !r.client.progress.knowsPacing() {
		return
	}
	r.grant.names = 0
	connected := uint64(0)
	for _, peer := range r.names {
		if peer != nil && peer.connected() {
			connected++
		}
	}
	r.grant.highest = max(r.grant.highest, min(handlesPerPeer*connected, frame.MaxGrantedHandle))
	if r.grant.highest > frame.MaxHandle && !r.client.socket.inProcess() {
		r.client.out.notice(named, r.grant.highest, frame.NoticeHandles, nil)
	}
}
