package wholenode

import "github.com/dynamo-kv/dynamo/internal/osutil/safefile"

// checkSecrets warns about files with keys that everybody on the machine can read.
func (s *Service) checkSecrets() {
	for _, path := range []string{s.options.Storage.KeyFile, s.options.CertFiles.Key, s.options.SecretFile} {
		if safefile.IsPublic(path) {
			s.logger.Warn("all users of this machine can read a key file; run chmod o-r on it", "file", path)
		}
	}
}
