package certs

import (
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"
)

// UseForNode makes the Store refuse changed files with which the node at addr could no longer connect to its peers, or they to it.
// Open connections would hide that until a node restarts. It returns why the present certificate cannot be used so, or nil.
func (s *Store) UseForNode(addr string) error {
	if s.options.Files == (Files{}) {
		return s.CheckHost(addr) // the program may have further certificates in functions of its configuration
	}
	host, _, err := net.SplitHostPort(addr)
	if err != nil {
		return err
	}
	s.nodeHost.Store(&host)
	faults := s.load().faultsForPeers(host, time.Now())
	return errors.Join(faults[:]...)
}

// checkForPeers returns why peers would refuse changed files. Faults that the files in use have too do not count: a single node
// can work with them, and must be able to renew its certificate.
func (s *Store) checkForPeers(changed, inUse *loaded, now time.Time) error {
	host := s.nodeHost.Load()
	if host == nil {
		return nil
	}
	present := inUse.faultsForPeers(*host, now)
	for i, fault := range changed.faultsForPeers(*host, now) {
		if fault != nil && present[i] == nil {
			return fault
		}
	}
	return nil
}

// peerFaults has the results of the checks of a certificate's host, its two usages, and its authority.
type peerFaults [4]error

func (l *loaded) faultsForPeers(host string, now time.Time) peerFaults {
	leaf := leafOf(l.client)
	if leaf == nil {
		return peerFaults{}
	}
	var asClient, chain error
	if l.client.RootCAs != nil { // peers demand a certificate only if they have a CA
		asClient = checkUsage(leaf, x509.ExtKeyUsageClientAuth, "clientAuth")
	}
	// An expired certificate must not look like one of an unknown authority, or any file could replace it.
	if chainsOf(l.client, now) == nil && chainsOf(l.client, leaf.NotAfter) == nil && chainsOf(l.client, leaf.NotBefore) == nil {
		chain = errors.New("the certificate is not from a trusted authority, or its file lacks the certificates between it and that authority")
	}
	return peerFaults{leaf.VerifyHostname(host), checkUsage(leaf, x509.ExtKeyUsageServerAuth, "serverAuth"), asClient, chain}
}

func checkUsage(leaf *x509.Certificate, usage x509.ExtKeyUsage, name string) error {
	allowsAll := len(leaf.ExtKeyUsage)+len(leaf.UnknownExtKeyUsage) == 0 || slices.Contains(leaf.ExtKeyUsage, x509.ExtKeyUsageAny)
	if allowsAll || slices.Contains(leaf.ExtKeyUsage, usage) {
		return nil
	}
	return fmt.Errorf("the certificate lacks the usage %s, which nodes need for their connections to each other", name)
}
