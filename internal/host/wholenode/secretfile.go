package wholenode

import (
	"cmp"
	"context"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"github.com/dynamo-kv/dynamo/internal/auth/certs"
	"github.com/dynamo-kv/dynamo/internal/auth/secret"
	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
)

// secretInterval is the time between two readings of the secret file.
const secretInterval = 500 * time.Millisecond

// secretFile is what a node knows of its secret file. While the node runs, only watchSecrets uses the fields that are not atomic.
type secretFile struct {
	issuer *certs.Issuer
	inUse  secret.List
	next   secret.List // of the latest reading, if that was different

	ids   atomic.Pointer[[]string] // of inUse
	fault atomic.Pointer[string]   // why the file cannot be used; nil if it can
}

// openSecretFile reads the secret file, and issues the node's certificate.
func (s *Service) openSecretFile() error {
	list, err := secret.Read(s.options.SecretFile)
	if err != nil {
		return err
	}
	authorities, err := list.Authorities()
	if err != nil {
		return err
	}
	issuer, err := certs.NewIssuer(s.id, s.certifiedHosts(), authorities)
	if err != nil {
		return err
	}
	s.secrets, s.certs = &secretFile{issuer: issuer}, issuer.Store()
	s.secrets.record(list, authorities)
	return nil
}

// record notes the secrets that are in use.
func (f *secretFile) record(list secret.List, authorities []*certs.Authority) {
	var ids []string
	for _, a := range authorities {
		ids = append(ids, a.ID())
	}
	f.inUse = list
	f.ids.Store(&ids)
}

// certifiedHosts returns the names and IP addresses at which clients may reach the node.
func (s *Service) certifiedHosts() []string {
	o := &s.options
	hosts := append(s.hosts(), "localhost", "127.0.0.1", "::1", o.Runtime.Node.IP)
	for _, addr := range []string{o.Addr, o.RedisAddr, o.SentinelAddr, o.RedisAdvertise} {
		host, _, err := net.SplitHostPort(addr)
		switch {
		case err != nil: // the address is not set
		case host == "" || net.ParseIP(host).IsUnspecified():
			hosts = append(hosts, s.interfaceIPs()...)
		default:
			hosts = append(hosts, host)
		}
	}
	return hosts
}

// interfaceIPs returns the IP addresses of this machine, as far as the process may list them.
func (s *Service) interfaceIPs() (ips []string) {
	addrs, err := net.InterfaceAddrs()
	if err != nil { // the advertised address is enough for a cluster
		s.logger.Warn("cannot list this machine's addresses for the certificate; add those that clients use to allowed-hosts", "error", err)
	}
	for _, addr := range addrs {
		if network, ok := addr.(*net.IPNet); ok {
			ips = append(ips, network.IP.String())
		}
	}
	return ips
}

// watchSecrets applies the changes of the secret file, and renews the node's certificate, until ctx ends.
func (s *Service) watchSecrets(ctx context.Context, p *Parts) {
	ticker := time.NewTicker(secretInterval)
	defer ticker.Stop()
	f := s.secrets
	for {
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
		if err := cmp.Or(s.reloadSecrets(p), f.issuer.Renew()); err == nil {
			f.fault.Store(nil)
		} else if before := f.fault.Swap(new(err.Error())); before == nil || *before != err.Error() {
			s.logger.Error("the secret file cannot be used, so the previous secrets stay in effect", "error", err)
		}
		// A handshake that began before a secret was removed can end after it, so once would not be enough.
		p.Mux.CloseUntrusted(f.issuer.Trusts)
	}
}

// reloadSecrets reads the secret file. It uses new secrets when two readings in a row have found them, because a file
// that is still being written may lack one.
func (s *Service) reloadSecrets(p *Parts) error {
	f := s.secrets
	list, err := secret.Read(s.options.SecretFile)
	isSettled := slices.Equal(list, f.next)
	f.next = list
	if err != nil || !isSettled || slices.Equal(list, f.inUse) {
		return err
	}
	authorities, err := list.Authorities()
	if err != nil {
		return err
	}
	if err := f.issuer.Use(authorities); err != nil {
		return err
	}
	if s.options.Users == "" {
		s.users.SetPasswords(list.Passwords())
	}
	// Peers close connections with the old certificate when they remove its secret, and messages would be lost then.
	p.Peers.Renew()
	p.client.Close()
	f.record(list, authorities)
	s.logger.Info("the secrets have changed", "secrets", *f.ids.Load())
	return nil
}

// describeSecret returns the status of the secret file and of anonymous requests, with times in the location at.
func (s *Service) describeSecret(at *time.Location) (out nodestatus.Secret) {
	if s.secrets == nil {
		return out
	}
	out.IDs = slices.Clone(*s.secrets.ids.Load())
	out.Fault = *cmp.Or(s.secrets.fault.Load(), new(""))
	last, accepted := s.users.Anonymous()
	out.Optional = accepted
	if !last.At.IsZero() {
		out.LastAnonymous, out.LastAnonymousFrom = last.At.In(at), last.From
	}
	return out
}
