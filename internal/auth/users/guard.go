package users

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"log/slog"
	"net/netip"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dynamo-kv/dynamo/internal/auth/credentials"
)

const (
	// wrongPause is the time until a wrong secret is answered. Meanwhile its sender gets no other one checked.
	wrongPause = 500 * time.Millisecond
	// patience limits the time for which a secret waits to be checked.
	patience = 5 * time.Second
	// maxWrong limits the wrong credentials that a guard remembers, so that a program that repeats them does not
	// keep others from having theirs checked.
	maxWrong = 4096
)

// Guard knows the users of a node. A nil Guard lets everybody do everything.
type Guard struct {
	path   string // of the users file; empty in a guard of ForDefault
	logger *slog.Logger
	key    [32]byte // of marks
	decoy  *secret  // for unknown names while no user has a secret
	table  atomic.Pointer[table]
	turns  turns
	hashes chan struct{} // limits the hashes that are computed at once; each of them needs much memory

	anonymous     *entry // stands for clients without the password; nil: they are refused
	lastAnonymous atomic.Pointer[AnonymousRequest]

	wrong, computed atomic.Uint64

	fault   atomic.Pointer[string] // see Fault; nil if there is none
	watcher watcher
	cancel  context.CancelFunc
	running sync.WaitGroup
}

// mark is a keyed hash of credentials. Without the key it says nothing about them.
type mark [sha256.Size]byte

// table has the users of one content of the file.
type table struct {
	entries map[string]*entry
	secrets []*secret // of all users

	mu    sync.Mutex
	wrong map[mark]struct{} // guarded by mu
}

type entry struct {
	*User
	secret    *secret // nil if the user has none
	passwords []mark  // in place of secret; see SetPasswords
}

// newGuard returns a guard without a table.
func newGuard(logger *slog.Logger) *Guard {
	g := &Guard{
		logger: logger, turns: turns{all: map[string]*turn{}}, cancel: func() {},
		hashes: make(chan struct{}, max(1, runtime.GOMAXPROCS(0)/2)),
		decoy:  &secret{time: hashTime, memory: hashMemory, threads: hashThreads, salt: make([]byte, saltBytes), sum: make([]byte, sumBytes)},
	}
	_, _ = rand.Read(g.key[:]) // it never returns an error
	return g
}

// Open reads a file of users, and reads it again whenever it changes, until Close.
func Open(path string, logger *slog.Logger) (*Guard, error) {
	g := newGuard(logger)
	g.path = path
	content, err := readContent(path)
	if err != nil {
		return nil, err
	}
	if err := g.use(content); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	g.cancel = cancel
	g.running.Go(func() { g.watch(ctx) })
	return g, nil
}

// Close ends the reading of the file. It is idempotent.
func (g *Guard) Close() {
	if g != nil {
		g.cancel()
		g.running.Wait()
	}
}

// Stats has counts since the start.
type Stats struct {
	Wrong  uint64 // requests with a wrong name or secret
	Hashes uint64 // that were computed to check secrets
}

// Stats returns the counts.
func (g *Guard) Stats() Stats {
	if g == nil {
		return Stats{}
	}
	return Stats{Wrong: g.wrong.Load(), Hashes: g.computed.Load()}
}

// newTable returns the users of a file. Secrets that have not changed keep what before knows about them.
func newTable(f *File, before *table) (*table, error) {
	known := map[string]*secret{}
	if before != nil {
		for _, e := range before.entries {
			known[e.Name+" "+e.Hash] = e.secret
		}
	}
	t := &table{entries: map[string]*entry{}, wrong: map[mark]struct{}{}}
	for _, u := range f.Users() {
		e := &entry{User: u, secret: known[u.Name+" "+u.Hash]}
		if u.Hash != "" && e.secret == nil {
			var err error
			if e.secret, err = parseHash(u.Hash); err != nil {
				return nil, err
			}
		}
		if e.secret != nil {
			t.secrets = append(t.secrets, e.secret)
		}
		t.entries[u.Name] = e
	}
	return t, nil
}

// check returns the user with these credentials, or a *Refused. It takes the same time for a wrong secret and for
// a name that does not exist.
func (g *Guard) check(ctx context.Context, t *table, c credentials.Credentials, from string) (*entry, error) {
	mark := g.mark(c)
	user := t.entries[c.Name]
	if user != nil && (user.hasPassword(mark) || user.secret != nil && user.secret.proves(mark)) {
		return user, nil
	}
	if t.isWrong(mark) {
		g.wrong.Add(1)
		wait(ctx, wrongPause)
		return nil, errWrong()
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	release, ok := g.turns.take(ctx, networkOf(from))
	if !ok {
		return nil, errBusy()
	}
	right, ok := g.compute(ctx, t, user, c, mark)
	if !ok || right {
		release()
	}
	switch {
	case !ok:
		return nil, errBusy()
	case right:
		return user, nil
	}
	time.AfterFunc(wrongPause, release) // also if the client does not wait for the answer
	g.reject(t, mark, user, from)
	wait(ctx, wrongPause)
	return nil, errWrong()
}

// compute reports whether credentials are right. ok is false if there was no time for that.
func (g *Guard) compute(ctx context.Context, t *table, user *entry, c credentials.Credentials, mark mark) (right, ok bool) {
	known := user != nil && user.secret != nil
	if known && user.secret.proves(mark) { // another request had the same
		return true, true
	}
	select {
	case g.hashes <- struct{}{}:
		defer func() { <-g.hashes }()
	case <-ctx.Done():
		return false, false
	}
	against := g.stranger(t, c.Name)
	if known {
		against = user.secret
	}
	g.computed.Add(1)
	if !against.matches(c.Secret) || !known {
		return false, true
	}
	against.proof.Store(&mark)
	return true, true
}

// stranger returns the secret that is checked in place of one that does not exist. It is always the same for a
// name, as if that were a user.
func (g *Guard) stranger(t *table, name string) *secret {
	if len(t.secrets) == 0 {
		return g.decoy
	}
	mark := g.mark(credentials.Credentials{Name: name})
	return t.secrets[binary.LittleEndian.Uint64(mark[:])%uint64(len(t.secrets))]
}

// reject records wrong credentials.
func (g *Guard) reject(t *table, mark mark, user *entry, from string) {
	g.wrong.Add(1)
	t.addWrong(mark)
	if user == nil { // the name is not logged, because people type secrets there
		g.logger.Warn("a client has sent an unknown user name", "from", from)
		return
	}
	g.logger.Warn("a client has sent a wrong secret", "user", user.Name, "from", from)
}

func (g *Guard) mark(c credentials.Credentials) (m mark) {
	h := hmac.New(sha256.New, g.key[:])
	_, _ = h.Write([]byte(c.Name + ":" + c.Secret)) // never fails; names have no colon
	h.Sum(m[:0])
	return m
}

// proves reports whether the credentials with this mark were right before.
func (s *secret) proves(m mark) bool {
	proof := s.proof.Load()
	return proof != nil && hmac.Equal(proof[:], m[:])
}

func (t *table) isWrong(m mark) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	_, wrong := t.wrong[m]
	return wrong
}

func (t *table) addWrong(m mark) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.wrong) >= maxWrong {
		clear(t.wrong)
	}
	t.wrong[m] = struct{}{}
}

// wait waits until the time is over or ctx ends.
func wait(ctx context.Context, d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	}
}

// turns lets each sender have one secret checked at a time. So those who guess secrets do not get more guesses from
// more connections, and do not delay others.
type turns struct {
	mu  sync.Mutex
	all map[string]*turn // guarded by mu
}

type turn struct {
	taken   chan struct{} // capacity 1
	waiting int           // that use it; guarded by turns.mu
}

// networkOf returns who counts as one sender: an IPv4 address, or the 2^64 IPv6 addresses that one customer of a
// provider has.
func networkOf(host string) string {
	ip, err := netip.ParseAddr(host)
	if err != nil || ip.Unmap().Is4() {
		return host
	}
	const customerBits = 64
	return netip.PrefixFrom(ip.WithZone(""), customerBits).Masked().String()
}

// take waits for the turn of a sender. ok is false if ctx ended before.
func (t *turns) take(ctx context.Context, from string) (release func(), ok bool) {
	t.mu.Lock()
	one := t.all[from]
	if one == nil {
		one = &turn{taken: make(chan struct{}, 1)}
		t.all[from] = one
	}
	one.waiting++
	t.mu.Unlock()
	leave := func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		if one.waiting--; one.waiting == 0 {
			delete(t.all, from)
		}
	}
	select {
	case one.taken <- struct{}{}:
		return func() {
			<-one.taken
			leave()
		}, true
	case <-ctx.Done():
		leave()
		return nil, false
	}
}
