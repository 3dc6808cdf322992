package storage

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// The versions of the data directory. They cover the names of the files and the meaning of
// keys and values. A new directory has the lowest version that describes it, so that earlier
// programs can use it.
const (
	FormatPlain = 1
	// FormatLayered has compressed records, and may be encrypted.
	FormatLayered = 2
	// FormatLogged may have the log of package writeback.
	FormatLogged = 3
	// FormatFirstFence is what FormatFenced was in release 0.10, for clusters that had not agreed on message format 21.
	FormatFirstFence = 4
	// FormatFenced was taken over before its cluster had agreed on message format 22. Releases up to 0.9 would open it and
	// misread the new records. Release 0.10 would pass these records on to such nodes.
	FormatFenced = 5
	// Format is the newest version that this program knows.
	Format = FormatFenced
)

// encryptedSuffix ends the name of an engine whose files are encrypted.
const encryptedSuffix = "-encrypted"

// EncryptedName returns the name of an engine with encrypted files. It is also the name of
// its folder. People see it only in the files of the data directory.
func EncryptedName(engine string) string { return engine + encryptedSuffix }

// PlainName returns the name that people use for an engine, and whether its files are
// encrypted.
func PlainName(engine string) (name string, encrypted bool) {
	return strings.CutSuffix(engine, encryptedSuffix)
}

// EngineTitle returns how messages name an engine.
func EngineTitle(engine string) string {
	if name, encrypted := PlainName(engine); encrypted {
		return "encrypted " + name
	}
	return engine
}

// format returns the version of a new directory with this engine.
func (d *Driver) format() int {
	if _, encrypted := PlainName(d.Name); encrypted || d.Compresses {
		return FormatLayered
	}
	return FormatPlain
}

// Identity describes the data directory of a node. It is created with the directory.
// A migration changes the engine and the format, and Options.MarkLogged and Options.OnFence raise the format.
type Identity struct {
	Format int
	Engine string
	Node   id.Node
	// Instance is a random number from the creation of the directory. It distinguishes
	// a replaced disk from the lost one. An engine that is not durable gets a new
	// instance each time it is opened.
	Instance uint64
}

// identityFile is the JSON form of an identity. The instance is a string of hexadecimal
// digits, because JSON numbers are not exact above 2^53.
type identityFile struct {
	Format   int    `json:"format"`
	Engine   string `json:"engine"`
	Node     string `json:"node"`
	Instance string `json:"instance"`
}

func newIdentity(d *Driver, node id.Node) Identity {
	var b [8]byte
	_, _ = rand.Read(b[:]) // never fails; without randomness the process ends
	return Identity{Format: d.format(), Engine: d.Name, Node: node, Instance: binary.LittleEndian.Uint64(b[:])}
}

func (i Identity) encode() []byte {
	return encodeJSON(identityFile{Format: i.Format, Engine: i.Engine, Node: string(i.Node), Instance: fmt.Sprintf("%016x", i.Instance)})
}

// encodeJSON returns the content of a file of the data directory.
func encodeJSON(file any) []byte {
	b, err := json.MarshalIndent(file, "", "  ")
	if err != nil {
		panic(err) // all fields can be encoded
	}
	return append(b, '\n')
}

// decodeJSON decodes a file of the data directory, which errors call name. If its format is
// above newest, it returns only that format, whatever else the file contains.
func decodeJSON(b []byte, name string, newest int, file any) (format int, err error) {
	var version struct {
		Format int `json:"format"`
	}
	if err := json.Unmarshal(b, &version); err != nil {
		return 0, fmt.Errorf("%w: its %s is not JSON: %w", ErrDamaged, name, err)
	}
	d := json.NewDecoder(bytes.NewReader(b))
	d.DisallowUnknownFields()
	if err := d.Decode(file); err != nil && version.Format <= newest {
		return 0, fmt.Errorf("%w: its %s: %w", ErrDamaged, name, err)
	}
	return version.Format, nil
}

// decodeIdentity decodes an identity. If it has a newer format, the error is ErrForeign
// whatever else it contains.
func decodeIdentity(b []byte) (Identity, error) {
	var f identityFile
	switch format, err := decodeJSON(b, "identity", Format, &f); {
	case err != nil:
		return Identity{}, err
	case format > Format:
		return Identity{}, fmt.Errorf("%w: it has format %d, and this program supports up to %d; use the newer program that wrote it, or another directory (see %s)", ErrForeign, format, Format, identityName)
	case format < 1:
		return Identity{}, fmt.Errorf("%w: its identity has format %d; the first is 1", ErrDamaged, format)
	case f.Engine == "":
		return Identity{}, fmt.Errorf("%w: its identity names no engine", ErrDamaged)
	}
	node, err := id.ParseNode(f.Node)
	if err != nil {
		return Identity{}, fmt.Errorf("%w: its identity: %w", ErrDamaged, err)
	}
	instance, err := strconv.ParseUint(f.Instance, 16, 64)
	if err != nil || len(f.Instance) != 16 {
		return Identity{}, fmt.Errorf("%w: its identity has the instance %q; it must be 16 hexadecimal digits", ErrDamaged, f.Instance)
	}
	return Identity{Format: f.Format, Engine: f.Engine, Node: node, Instance: instance}, nil
}
