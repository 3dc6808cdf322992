package released

import (
	"net/url"
	"strings"
)

// Name names an ordinary key or a row.
type Name struct {
	Key []byte `json:"key"`           // for a row, the name of its collection
	Row []byte `json:"row,omitempty"` // the sort key; empty for an ordinary key
}

// IsRow reports whether n names a row.
func (n Name) IsRow() bool { return len(n.Row) > 0 }

// String returns the name for messages.
func (n Name) String() string {
	if n.IsRow() {
		return quote(n.Row) + " in the collection " + quote(n.Key)
	}
	return quote(n.Key)
}

// Path returns the path and the query of a client's request for a key of this type. The query may be empty.
func (n Name) Path(typ, query string) string {
	switch {
	case typ != Value:
		return n.pathIn(typ+"s", query)
	case n.IsRow():
		return n.pathIn("rows", query)
	}
	return n.pathIn("kv", query)
}

// pathIn is Path for any route below /v1.
func (n Name) pathIn(route, query string) string {
	if n.IsRow() {
		query = "row=" + url.QueryEscape(string(n.Row)) + "&" + query
	}
	return strings.TrimRight("/v1/"+route+"/"+url.PathEscape(string(n.Key))+"?"+query, "?&")
}
