// Package sortedset has the stored form of the sorted sets of Redis.
//
// A sorted set is a guarded value of the type types.Map, so messages and backups carry it like a hash. Its first byte is 2, where a
// hash has 1. The members follow in the order of their ranks. Each has the length of its name as a varint, the name, and the score in
// 8 bytes of IEEE 754, the highest first. Disks and backups have this format, so it must stay readable.
package sortedset
