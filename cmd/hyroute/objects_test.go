package main

import "testing"

// e2e/workerd/removal.test.mjs runs these commands with real objects.
func TestObjectsCommandsNameWhatIsWrong(t *testing.T) {
	_, address := serve(t, "--no-web", "--api")
	node := "--node=" + address
	expectExit(t, 0, "No matching objects", "", "objects", "list", "chat-", node)
	expectExit(t, exitFailed, `cannot remove: "chat-?" is not a listening object`, "", "objects", "remove", "chat-?", node)
	expectExit(t, exitUsage, "one or more names", "", "objects", "remove", node)
	expectExit(t, exitUsage, "must not be empty", "", "objects", "remove", "", node)

	withoutAPI, _ := serve(t)
	expectExit(t, exitFailed, "must be started with --api", "", "objects", "remove", "chat-1", "--node", withoutAPI)
}
