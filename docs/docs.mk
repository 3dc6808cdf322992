.PHONY: docs
docs: ## generate the manual's tables of settings, commands, metrics, errors and JSON fields, and the OpenAPI description
	@$(GO) test -vet=off ./cmd/dynamo ./cmd/dynamo/internal/sizing ./test/manual -run '^TestDocumented' -update

.PHONY: words
words: ## print the words of each page of the manual, without generated tables
	@awk -f docs/words.awk README.md docs/guide/*.md docs/*.md
