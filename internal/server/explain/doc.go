// Package explain finds out which nodes own a key and what each of them stores, for dynamo explain and the console.
// Its types are the JSON of /v1/explain/{key}. They have versions and sizes, but no values.
package explain
