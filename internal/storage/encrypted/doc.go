// Package encrypted encrypts the data of a storage engine, so that its files show neither
// keys nor values. It is a layer above the engine:
//
//	file         content
//	driver.go    the driver: opens and checks an encrypted store
//	engine.go    the engine: encrypts each batch, and decrypts what is read
//	scan.go      scans in the order of the decrypted keys
//	keys.go      the encryption of keys
//	values.go    the encryption of values
//	keyring.go   the data keys, and the file that has them
//
// The folder of an encrypted store has the file keys.json, and the folder of the engine
// below it.
//
// # Keys of the store
//
// The header of a store key (kvstore.HeaderLen) stays as it is, because scans need its order.
// The rest is encrypted with AES-SIV, which gives equal keys equal ciphertexts. Keys with
// the same header have the order of their ciphertexts in the engine. They are few, since
// the header has a hash of the client's key. A scan sorts them.
//
// # Values
//
// A value is encrypted with AES-256-GCM and a random nonce. The encrypted key is its
// associated data, so a value cannot be moved to another key.
//
// # Formats
//
// A key in the engine is the header, then the rest encrypted with AES-SIV (RFC 5297), which adds 16
// bytes. The header is the associated data. It has the kind of record, the partition or the hash of
// the client's key, and the time of an entry in the due index.
//
// A value in the engine is the number of the data key (uvarint), a nonce (12 bytes), and the
// encrypted value, which is 16 bytes longer than the plain one.
//
// The file keys.json has the data keys, encrypted with AES-256-GCM and a key from the key file:
//
//	format  1
//	key     the name of this key
//	id      the first 4 bytes of the SHA-256 of "dynamo key " and the key
//	sealed  a nonce and the encrypted data keys, in base64; the associated data is "dynamo keys.json 1"
//
// The data keys are JSON: "names" for keys (64 bytes), and "values", each with a "secret" (32
// bytes) and its "uses". A node reserves 2^26 uses of the latest key at a time, and creates the
// next key after 2^32.
//
// # Decisions
//
//   - The hash in the header is not encrypted, or partitions would not be ranges of keys.
//     Encryption that keeps the order would show much of the keys.
//   - AES-SIV is that of tink-go, two small packages without dependencies. The standard library and
//     x/crypto have none, and miscreant and siv-go are not maintained.
//   - Each store has its own data keys, so a new key in the key file costs one small write. If the
//     key of the file encrypted the data, all nodes together would reach the limit of AES-GCM for
//     random nonces.
package encrypted
