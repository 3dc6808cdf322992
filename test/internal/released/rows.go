package released

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/net/nodehttp"
	"github.com/dynamo-kv/dynamo/internal/testkit/testclient"
)

// HasRows reports whether a release, named by its short commit, has rows.
func HasRows(release string) bool { return HasGuarded(release) && release != Short(ThirdCommit) }

// Row is a row of a range, or a line of a watch.
type Row struct {
	Row       string
	RowBase64 []byte `json:"row_base64"`
	Values    []struct{ Data []byte }
	Deleted   bool
	Reset     bool
	Current   bool
	Cursor    string
}

// SortKey returns the sort key. It is empty for a line of a watch that names no row.
func (r *Row) SortKey() string { return cmp.Or(r.Row, string(r.RowBase64)) }

// Range reads all rows of a collection in small pages, each from the next one of these nodes.
func Range(ctx context.Context, addrs []string, collection string) (rows []Row, err error) {
	first := "/v1/rows/" + url.PathEscape(collection) + "?limit=7&timeout=1m"
	for i, path := 0, first; ; i++ {
		var page struct {
			Rows   []Row
			Cursor string
		}
		if err := testclient.At(addrs[i%len(addrs)]).JSON(ctx, http.MethodGet, path, nil, &page); err != nil {
			return nil, err
		}
		rows = append(rows, page.Rows...)
		if page.Cursor == "" {
			return rows, nil
		}
		path = first + "&cursor=" + url.QueryEscape(page.Cursor)
	}
}

const watchPrefix = "/v1/watch/"

// Watch returns the lines of a watch up to the first one that says that it is current. The cursor may be empty.
func Watch(ctx context.Context, addr, collection, cursor string) (lines []Row, err error) {
	path := watchPrefix + url.PathEscape(collection)
	if cursor != "" {
		path += "?cursor=" + url.QueryEscape(cursor)
	}
	a, err := watchUntilCurrent(ctx, testclient.At(addr), path, nil)
	if err != nil {
		return nil, err
	}
	if a.Status != http.StatusOK {
		return nil, fmt.Errorf("%s: status %d: %s", path, a.Status, a.Body)
	}
	for text := range bytes.Lines(a.Body) {
		var line Row
		if err := json.Unmarshal(text, &line); err != nil {
			return nil, err
		}
		lines = append(lines, line)
	}
	return lines, nil
}

// exchange sends any request and returns the answer. It ends a watch as soon as that is current.
func exchange(ctx context.Context, node testclient.Client, method, path string, body []byte, header map[string]string) (nodehttp.Answer, error) {
	if method == http.MethodGet && strings.HasPrefix(path, watchPrefix) {
		return watchUntilCurrent(ctx, node, path, header)
	}
	return node.Do(ctx, method, path, body, header)
}

func watchUntilCurrent(ctx context.Context, node testclient.Client, path string, header map[string]string) (a nodehttp.Answer, err error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+node.Addr+path, nil)
	if err != nil {
		return a, err
	}
	request.Close = true
	for name, value := range header {
		request.Header.Set(name, value)
	}
	response, err := cmp.Or(node.HTTP, http.DefaultClient).Do(request)
	if err != nil {
		return a, err
	}
	defer func() { _ = response.Body.Close() }()
	a = nodehttp.Answer{Status: response.StatusCode, Header: response.Header}
	if a.Status != http.StatusOK {
		a.Body, err = io.ReadAll(response.Body)
		return a, err
	}
	lines := bufio.NewReader(response.Body)
	for line := (Row{}); !line.Current; {
		text, err := lines.ReadBytes('\n')
		if err := errors.Join(err, json.Unmarshal(text, &line)); err != nil {
			return a, fmt.Errorf("%s: %w", path, err)
		}
		a.Body = append(a.Body, text...)
	}
	return a, nil
}
