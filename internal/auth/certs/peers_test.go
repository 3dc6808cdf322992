package certs

import (
	"crypto/x509"
	"net"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// nodeWith replaces the files of n1 by a certificate of an authority, for an IP address and some usages.
func (f *folder) nodeWith(a *Authority, ip string, usages ...x509.ExtKeyUsage) {
	template := &x509.Certificate{ExtKeyUsage: usages, IPAddresses: []net.IP{net.ParseIP(ip)}, URIs: []*url.URL{uriOf("n1")}}
	f.save("n1")(a.issue(template, time.Now(), time.Hour))
}

func TestCertificatesThatPeersWouldRefuse(t *testing.T) {
	const server, client = x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth
	for fault, renew := range map[string]func(f, other *folder){
		"lacks the usage clientAuth":   func(f, _ *folder) { f.nodeWith(f.Authority, "127.0.0.1", server) },
		"lacks the usage serverAuth":   func(f, _ *folder) { f.nodeWith(f.Authority, "127.0.0.1", client) },
		"not 127.0.0.1":                func(f, _ *folder) { f.nodeWith(f.Authority, "10.0.0.1", server, client) },
		"not from a trusted authority": func(f, other *folder) { f.nodeWith(other.Authority, "127.0.0.1", server, client) },
	} {
		synctest.Test(t, func(t *testing.T) {
			f, other := newFolder(t, 100*time.Hour), newFolder(t, 100*time.Hour)
			files := f.node("n1")
			running := watch(t, files)
			if err := running.UseForNode("127.0.0.1:7171"); err != nil {
				t.Fatal(err)
			}
			first := running.serial()
			renew(f, other)
			running.want("after a faulty renewal", first, fault, 1)

			started := watch(t, files)
			if err := started.UseForNode("127.0.0.1:7171"); err == nil || !strings.Contains(err.Error(), fault) {
				t.Errorf("at a start the error is %v; want %q", err, fault)
			}
			renew(f, other)
			started.want("after a renewal with the same fault", watch(t, files).serial(), "", 1)

			f.nodeWith(f.Authority, "127.0.0.1") // without usages, it allows all
			running.want("after a good renewal", watch(t, files).serial(), "", 1)
		})
	}
}

func TestExpiredCertificateIsNotReplacedByAForeignOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, other := newFolder(t, 100*time.Hour), newFolder(t, 100*time.Hour)
		running := watch(t, f.node("n1"))
		if err := running.UseForNode("127.0.0.1:7171"); err != nil {
			t.Fatal(err)
		}
		first := running.serial()
		time.Sleep(2 * time.Hour)
		f.nodeWith(other.Authority, "127.0.0.1")
		running.want("after the renewal", first, "not from a trusted authority", 1)
	})
}
