//go:build !windows

package vfs

func forSystem(base FS) FS { return base }
