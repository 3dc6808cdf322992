// Package poll lets one goroutine read many connections. It waits for all of their sockets with epoll, reads those that
// have data, and then calls a function once for all of them. So requests of different connections share a batch, and an
// idle connection needs no goroutine.
//
// The code that reads a connection may still wait for anything, if it calls Watch.Detach before. The goroutine then
// belongs to that connection until Watch.Rest, and another goroutine reads the others.
//
// Only Linux has pollers. Elsewhere Group.Watch returns nil, and each connection keeps its goroutine.
//
// After a stall of the process, IsClosedAndSilent and Arrivals ask the sockets what has happened meanwhile. They need Linux too.
//
// # Decisions
//
//   - A connection that must wait takes the goroutine of the poller with it. So there is one parser and one path for
//     commands. The usual alternative makes each step resumable, as a state machine.
//   - The sockets stay those of package net, whose listener also serves HTTP and peers. panjf2000/gnet and cloudwego/netpoll
//     need a listener of their own. Sockets that Go's scheduler does not watch would save only 5 % of the CPU time.
//   - afterRound runs on the goroutine of the poller, because waking another one costs more than most rounds. It may still wait,
//     for example for a disk, and nobody knows that before. So a watchdog takes the poller away from any call that takes long.
package poll
