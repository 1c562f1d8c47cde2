//go:build !linux

package natsfiles

func dropFromCache(string) {}
