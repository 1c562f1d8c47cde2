//go:build linux

package cluster

import (
	"strings"
	"testing"
)

func TestNewMachinesRefusesASizeOutOfRange(t *testing.T) {
	for _, size := range []int{-1, MaxSize + 1} {
		_, err := NewMachines(nil, Config{Size: size})
		if err == nil || !strings.Contains(err.Error(), "Config.Size") {
			t.Errorf("size %d: %v", size, err)
		}
	}
}
