# The examples in Python, JavaScript and the shell. Those in Go are part of `make long`.

EXAMPLES := $(patsubst examples/%/,%,$(dir $(wildcard examples/python/*/main.py examples/javascript/*/main.js)))
EXAMPLE   = $(filter $(EXAMPLES),$(firstword $(NAME)))

EXAMPLES_PIP := python3 -m pip install --quiet --disable-pip-version-check --root-user-action ignore --no-deps --no-compile
EXAMPLES_NPM := npm ci --prefix examples/javascript --ignore-scripts --no-audit --no-fund --loglevel error
WITH_CLUSTER := $(GO) run ./examples/internal/withcluster bin/dynamo

.PHONY: example
example: ## run an example with a temporary cluster, or with the one at DYNAMO_ADDR: make example NAME=python/sessions
	@$(if $(EXAMPLE),,$(error NAME must be one of: $(EXAMPLES)))
	@$(if $(DYNAMO_ADDR)$(wildcard bin/dynamo),,echo "== build bin/dynamo; the first build takes minutes" >&2)
	@$(MAKE) --silent --no-print-directory $(if $(DYNAMO_ADDR),,build) examples/$(EXAMPLE)/run

examples/python/%/run:
	@PYTHONPATH=clients/python $(WITH_CLUSTER) python3 $(@D)/main.py

examples/javascript/%/run: examples/javascript/node_modules clients/typescript/dist/index.js
	@$(WITH_CLUSTER) node $(@D)/main.js

.PHONY: examples-check
examples-check: ## run the examples in Python and JavaScript, and compare their output; test the shell scripts
	@$(GO) test -tags long,curl -count=1 ./examples/ratelimit ./examples/sessions -run 'OverHTTP$$'
	@set -e; for name in $(EXAMPLES); do \
		echo "== example $$name"; \
		output=$$($(MAKE) --silent --no-print-directory example NAME=$$name DYNAMO_ADDR=); \
		echo "$$output" | diff -u examples/testdata/$${name#*/}.txt -; \
	done
	@$(GO) test -tags long,curl -count=1 ./examples/internal/withcluster

.PHONY: examples-lint
examples-lint: examples/python/.tools/installed examples/javascript/node_modules clients/typescript/dist/index.js
examples-lint: ## check the types and the style of these examples
	@cd examples/python && .tools/bin/ruff check --no-cache */main.py && .tools/bin/ruff format --no-cache --diff */main.py
	@cd examples/python && PYTHONPATH=.tools:../../clients/python python3 -m mypy --cache-dir .tools/cache */main.py
	@cd examples/javascript && npm run --silent check

examples/python/.tools/installed: examples/python/requirements-dev.txt
	@echo "== install mypy and ruff in $(@D)" >&2
	@rm -rf $(@D) && $(EXAMPLES_PIP) --target $(@D) --requirement $< >&2 && touch $@

examples/javascript/node_modules: examples/javascript/package-lock.json
	@echo "== install the client, TypeScript and Biome in $@" >&2
	@$(EXAMPLES_NPM) --include dev >&2 && touch $@
