//go:build clients

package clients

import (
	"path/filepath"
	"testing"
)

// installFromClone copies the client's sources from the folder $0 to a repository in $1, and installs $2 in an application.
const installFromClone = `
mkdir "$1/clone" "$1/app"
tar -C "$0" --exclude node_modules --exclude dist -cf - package.json .gitignore clients/.gitignore clients/typescript | tar -C "$1/clone" -xf -
cd "$1/clone"
git init --quiet
git add .
git -c user.name=test -c user.email=test@example.invalid -c commit.gpgsign=false commit --quiet --message sources
cd ../app
echo '{}' >package.json
NODE_ENV=production npm install --prefer-offline --no-audit --no-fund "$2" express-session@1.19.0
for module in dynamo-kv dynamo-kv/keyv dynamo-kv/express-session dynamo-kv/express-rate-limit; do
	node --eval "require('$module'); import('$module')"
done`

func TestInstallFromClone(t *testing.T) {
	t.Parallel()
	root, err := filepath.Abs("../..")
	must(t, err)
	t.Run("folder", func(t *testing.T) {
		run(t, "sh", "-ec", installFromClone, root, t.TempDir(), "../clone/clients/typescript")
	})
	t.Run("git", func(t *testing.T) {
		folder := t.TempDir()
		run(t, "sh", "-ec", installFromClone, root, folder, "git+file://"+folder+"/clone")
	})
}
