package main

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/test/internal/released"
)

// manyRows is the size of a collection whose index has several pages, because its sort keys are long.
const manyRows = 40

// placeRows adds a collection for each pair of owners, with a row of each kind. These collections have the names of
// ordinary keys. Two further ones have unusual bytes, and many long sort keys.
func (c *recording) placeRows() error {
	add := func(collection, row string, k kind) {
		c.keys = append(c.keys, recordedKey{released.Name{Key: []byte(collection), Row: []byte(row)}, k})
	}
	collections, err := c.namesFor("kept")
	if err != nil {
		return err
	}
	for _, collection := range collections {
		for _, k := range allKinds() {
			add(collection, k.name, k)
		}
	}
	for row, value := range strangeKeys() {
		add("\xff/\x00", row[:min(len(row), id.MaxSortKeyBytes)], writtenOnce(value))
	}
	for i := range manyRows {
		add("many", fmt.Sprint(i, strings.Repeat(" long", 100)), writtenOnce(fmt.Sprint(i)))
	}
	return nil
}

// backupRows writes rows and backs them up. It then changes and deletes some, and backs up the changes.
func (c *recording) backupRows(files string) error {
	var since []string
	for _, name := range []string{released.FullBackup, released.LaterBackup, released.GuardedBackup, released.LaterGuardedBackup} {
		since = append(since, "--since", filepath.Join(files, name))
	}
	rows := &recording{ctx: c.ctx, nodes: c.nodes} // so that the other keys are not written again
	path := filepath.Join(files, released.RowsBackup)
	if err := errors.Join(rows.placeRows(), rows.write(first, c.nodes), c.backup(path, since...)); err != nil {
		return err
	}
	if err := errors.Join(rows.write(second, c.nodes), rows.write(withoutN3, c.nodes)); err != nil {
		return err
	}
	c.keys = append(c.keys, rows.keys...)
	return c.backup(filepath.Join(files, released.LaterRowsBackup), append(since, "--since", path)...)
}
