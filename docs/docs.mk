.PHONY: docs
docs: ## generate the manual's tables of settings, commands, metrics and errors, the OpenAPI description, and the status types of Go and the console
	@$(GO) test -vet=off ./test/statusgen -update # first, because the packages below import its result
	@$(GO) test -vet=off ./cmd/dynamo ./cmd/dynamo/internal/sizing ./test/manual -run '^TestDocumented' -update
	@if command -v npm >/dev/null; then $(MAKE) --no-print-directory web-types; \
		else echo 'npm is missing. If openapi.json has changed, install it and run make web-types.'; fi

.PHONY: words
words: ## print the words of each page of the manual, without generated tables
	@awk -f docs/words.awk README.md docs/guide/*.md $(filter-out docs/older-releases.md,$(wildcard docs/*.md))
