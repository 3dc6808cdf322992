package nodestatus

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

const (
	// CertificateNotice is how long before the expiry of a certificate the warnings begin, as in the alerts.
	CertificateNotice = 14 * 24 * time.Hour

	// maxClientCertificates keeps the status and the log short. Further certificates appear as these are renewed.
	maxClientCertificates = 10
)

// ClientCertificate is a certificate that a client uses.
type ClientCertificate struct {
	Name  string    `json:"name"`  // its common name, or else another name or its serial number
	Until time.Time `json:"until"` // when it or its authority expires
}

// ExpiresSoon reports whether it is time to warn about the certificate.
func (c ClientCertificate) ExpiresSoon(now time.Time) bool {
	return c.Until.Sub(now) < CertificateNotice
}

// FirstToExpire returns the certificates that a status shows, without duplicates. It changes all.
func FirstToExpire(all []ClientCertificate) []ClientCertificate {
	compare := func(a, b ClientCertificate) int { return cmp.Or(a.Until.Compare(b.Until), cmp.Compare(a.Name, b.Name)) }
	slices.SortFunc(all, compare)
	all = slices.CompactFunc(all, func(a, b ClientCertificate) bool { return compare(a, b) == 0 })
	return all[:min(len(all), maxClientCertificates)]
}

// addClientCertificates adds one note about all certificates of clients that expire soon.
func (n *noteList) addClientCertificates(all []ClientCertificate, now time.Time) {
	var soon []string
	for _, c := range all {
		if c.ExpiresSoon(now) {
			soon = append(soon, fmt.Sprintf("%q at %s", c.Name, c.Until.Format(time.RFC3339)))
		}
	}
	n.urgentWhen(len(soon) > 0, "client certificates expire soon or have expired: %s; "+
		"renew them with 'dynamo cert client NAME --overwrite' or your own authority, and reconnect the clients", strings.Join(soon, ", "))
}
