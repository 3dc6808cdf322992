package httpapi

import (
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/auth/certs"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// maxShownHost limits the characters of a host name in an error. DNS allows no more.
const maxShownHost = 253

// fromBrowser reports whether a request is from a browser.
//
// Browsers send Origin with all requests that can change something, and Sec-Fetch-Site with all over TLS or to
// localhost. That leaves reads over plain HTTP, which only the User-Agent tells from those of programs. It must name the
// engine of a browser, because PowerShell and many probes also begin theirs with Mozilla. Sec-Fetch-Mode says nothing:
// Node.js sends it too.
func fromBrowser(h http.Header) bool {
	if len(h["Origin"]) > 0 || len(h["Sec-Fetch-Site"]) > 0 {
		return true
	}
	agent := h["User-Agent"]
	return len(agent) > 0 && strings.HasPrefix(agent[0], "Mozilla/") &&
		(strings.Contains(agent[0], "AppleWebKit/") || strings.Contains(agent[0], "Gecko/"))
}

// admitHost refuses a request for an unknown host name, if Options.ChecksAllHosts is set. A page may replace its User-Agent,
// and then only Host shows that its read is foreign. It reports whether the request goes on. Otherwise it has answered.
func (s *Server) admitHost(w http.ResponseWriter, r *http.Request) bool {
	// Peers use the names in their seeds. A page cannot hide among them, because browsers add Origin to each POST.
	isFromPeer := r.Method == http.MethodPost && strings.HasPrefix(r.URL.Path, peerPrefix+"/")
	if !s.ChecksAllHosts || isFromPeer || r.Host == "" { // browsers always send Host
		return true
	}
	host := (&url.URL{Host: r.Host}).Hostname()
	if s.mayUseHost(r, host) {
		return true
	}
	s.fail(w, r, refusal(opOf(r), unknownHost(host)))
	return false
}

func unknownHost(host string) error {
	return forbiddenf("this node does not know the host name %.*q; add it to the allowed-hosts setting, or use the IP address of the node", maxShownHost, host)
}

// admitBrowser keeps foreign pages from using the node through the browser of a visitor. It reports whether the request
// goes on. Otherwise it has answered. A preflight has no credentials, so this must come before the check of the user.
func (s *Server) admitBrowser(w http.ResponseWriter, r *http.Request) bool {
	w.Header().Set("Vary", "Origin")
	host := (&url.URL{Host: r.Host}).Hostname()
	var err error
	switch {
	case slices.Contains(s.Origins, r.Header.Get("Origin")) && !strings.HasPrefix(r.URL.Path, peerPrefix+"/"):
		return s.admitAllowedPage(w, r)
	case isPreflight(r):
		err = forbiddenf("pages of this origin may not make this request; the cors-origins setting lists those that may use the API")
	case http.NewCrossOriginProtection().Check(r) != nil:
		err = rules.Invalidf("web pages must not change anything at a node of another origin; the cors-origins setting lists those that may change keys")
	case !s.mayUseHost(r, host):
		err = unknownHost(host)
	default:
		return true // the browser shows the answer only to a page of the node's own origin
	}
	s.fail(w, r, refusal(opOf(r), err))
	return false
}

func forbiddenf(format string, args ...any) error {
	return &rules.Refused{Code: contract.CodeForbidden, Message: fmt.Sprintf(format, args...)}
}

// mayUseHost reports whether a browser may use this host name for a request. The owner of another name could point it at
// the node, and then the owner's page would have the node's origin (DNS rebinding).
func (s *Server) mayUseHost(r *http.Request, host string) bool {
	if certs.State(r.Context()) != nil {
		return true // the browser has checked that the node's certificate is for this name
	}
	if r.URL.Path == "/health" || r.URL.Path == "/live" {
		return true // some probes call themselves browsers
	}
	if _, err := netip.ParseAddr(host); err == nil {
		return true
	}
	matches := func(pattern string) bool { return matchesHost(pattern, host) }
	return matches("localhost") || matches("*.localhost") || slices.ContainsFunc(s.Hosts, matches)
}

// matchesHost reports whether a host name matches one of Options.Hosts. Case and a final dot do not count.
func matchesHost(pattern, host string) bool {
	pattern, host = strings.ToLower(strings.TrimSuffix(pattern, ".")), strings.ToLower(strings.TrimSuffix(host, "."))
	if domain, ok := strings.CutPrefix(pattern, "*."); ok {
		return strings.HasSuffix(host, "."+domain)
	}
	return host == pattern
}
