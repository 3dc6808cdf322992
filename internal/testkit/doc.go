// Package testkit is the folder of the code that only tests use. No package outside of it imports
// one of these, except in its tests; archtest checks this.
//
//   - sim runs the machines of whole clusters in virtual time, with faults.
//   - audit checks what the clients of a cluster have seen, and usermodel says what they may read of counters, sets, maps and TTLs.
//   - storagetest and transporttest are the contracts of storage engines and transports.
//   - testnode starts the embedded nodes of all tests, in virtual time.
//   - memconn is a network in memory, and faultfs has disks that fail.
//   - tlstest makes certificates, and documents makes values that look like those of users.
//   - coretest has a store in memory for tests of the machines, and runs their scenarios.
//   - testclient sends HTTP requests to nodes of any release.
//   - membertest has the lowest parts of membership, for tests of the other parts.
//   - archtest checks which package may import which.
//   - generated keeps the tables of the manual equal to the code.
//   - eventually waits for a state, and seeded fixes the seed of random properties.
//   - long keeps long runs out of the quick tests, and race keeps long computations away from the race detector.
//
// # Decisions
//
//   - Network namespaces have no names, so that nothing remains if a test is killed. A router drops
//     the packets, because with a blackhole route the sender's sockets would get errors at once.
//   - Package audit uses no history of the servers, which would trust what it has to check. So it
//     gives no false alarms, but misses some errors: no client knows the dot of a write whose
//     answer was lost.
package testkit
