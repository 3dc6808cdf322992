package bolt

import (
	"bytes"
	"cmp"
	"fmt"
	"strconv"

	"go.etcd.io/bbolt"

	"github.com/dynamo-kv/dynamo/internal/storage"
)

// All data is in one bucket, whose name ends with the version of its format. So a program
// never reads a bucket of another format. The first version, without checksums, has no number.
const (
	bucketPrefix = "data"
	format       = 2
)

// bucketName is the name of the bucket.
var bucketName = []byte(bucketPrefix + strconv.Itoa(format)) //nolint:gochecknoglobals // a constant; slices cannot be

// checkBucket returns an error if there is no bucket with the data. It says what the store
// has instead.
func checkBucket(tx *bbolt.Tx) error {
	if tx.Bucket(bucketName) != nil {
		return nil
	}
	var names [][]byte
	err := tx.ForEach(func(name []byte, _ *bbolt.Bucket) error {
		names = append(names, name)
		return nil
	})
	return cmp.Or(err, bucketError(names))
}

// bucketError returns the error for a store that has only these buckets.
func bucketError(names [][]byte) error {
	for _, name := range names {
		number, ok := bytes.CutPrefix(name, []byte(bucketPrefix))
		found, err := strconv.Atoi(string(number))
		switch {
		case ok && len(number) == 0:
			return fmt.Errorf("%w: its bolt store has format 1, without checksums, and this program supports %d only; move the data to another engine with the program that wrote it (dynamo migrate), and back with this one",
				storage.ErrForeign, format)
		case ok && err == nil && found > format:
			return fmt.Errorf("%w: its bolt store has format %d, and this program supports %d; use the newer program that wrote it",
				storage.ErrForeign, found, format)
		}
	}
	return fmt.Errorf("%w: it has no bucket %q", storage.ErrDamaged, bucketName)
}
