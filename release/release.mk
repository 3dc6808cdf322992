# The files of a release. CONTRIBUTING.md describes the steps.

# The program reads the parameters from the environment, where make puts those of its command line.
RELEASE_TOOL := cd release && $(GO) run .

.PHONY: release
release: ## build archives, packages, images and clients in dist: make release VERSION=1.0.0 [PLATFORMS=linux/amd64] [SIGN=<GnuPG key>]
	@$(RELEASE_TOOL) build -version "$$VERSION" -platforms "$$PLATFORMS" -sign "$$SIGN"

.PHONY: publish
publish: ## after test/all has passed, name the version in the changelog, and push a tag, which starts the workflow for releases: make publish VERSION=1.0.0
	@$(RELEASE_TOOL) tag -version "$$VERSION" -remote "$${REMOTE:-origin}"

.PHONY: release-check
release-check: ## install, upgrade and run the packages and the image in root file systems of their own; needs root, debootstrap and gpg
	@cd release && $(GO) test -count=1 . && $(GO) test -count=1 -timeout 30m -v ./check

# With -trimpath, the compiled packages are the same as those of a release.
.PHONY: cross-check
cross-check: ## check that the code and its tests compile for Windows and macOS
	@set -e; for platform in windows/amd64 darwin/arm64; do \
		echo "== $$platform"; \
		GOOS=$${platform%/*} GOARCH=$${platform#*/} $(RARE_GC) $(GO) vet -tags long -trimpath ./...; \
	done
