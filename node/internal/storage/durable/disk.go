package durable

import "github.com/hyroute/hyroute/internal/diskspace"

func diskSpace(dir string) (free, total int64) {
	if free, total, ok := diskspace.Of(dir); ok {
		return free, total
	}
	return unlimited, unlimited
}
