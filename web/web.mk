# The pages for browsers. These targets need Node.js with npm, and the tests need Chromium.

web/node_modules: web/package-lock.json
	@cd web && npm ci --ignore-scripts --no-audit --no-fund --loglevel=error
	@touch $@

.PHONY: web-fmt
web-fmt: web/node_modules ## format the TypeScript and CSS in web
	@cd web && npx biome check --write

.PHONY: web-lint
web-lint: web/node_modules ## check the types and the style of the TypeScript and CSS in web, and that the console's API types are up to date
	@cd web && node apitypes/generate.mjs --check && npx tsc && npx biome check --error-on-warnings

.PHONY: web-check
web-check: web/node_modules ## check that the console's bundle is up to date and has only our sources, and test the pages in Chromium
	@cd web && $(GO) test -count=1 ./...

.PHONY: web-types
web-types: web/node_modules ## generate the console's API types from the OpenAPI description; make docs and make web do so too
	@cd web && node apitypes/generate.mjs

.PHONY: web
web: web-types ## build the console's bundle, which is committed
	@cd web/console && $(GO) run .

.PHONY: web-pictures
web-pictures: ## take the screenshots of the console for docs/img, in four minutes
	@cd web/console && $(GO) test -count=1 -run '^TestPictures' -pictures $(ROOT)/docs/img

.PHONY: web-large
web-large: ## measure the console of a node with a million keys in a cluster of 50: make web-large WARM_UP=1h
	@cd web/console && $(GO) test -count=1 -v -timeout 0 -run '^TestLargeCluster$$' -large -warm-up $(or $(WARM_UP),10s)
