// Package keys selects the keys of a load. All keys are equally frequent (uniform), a few are
// much more frequent than others (zipfian), or the newest ones are (latest). The source of
// randomness is an argument, so that the same seed gives the same load.
package keys
