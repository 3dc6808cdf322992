# The clients for Python and TypeScript. These targets need Python 3.11 with pip, and Node.js with npm.

CLIENTS_TOOLS  := examples/python/.tools/installed clients/typescript/node_modules
CLIENTS_PYTHON := cd clients/python && export PYTHONPATH="$(ROOT)/examples/python/.tools" \
	PATH="$(ROOT)/examples/python/.tools/bin:$$PATH" RUFF_NO_CACHE=true
# The cases mostly wait for time limits, so more of them run at once than the machine has cores.
CLIENTS_TEST   := $(GO) test -tags clients -vet=off -count=1 -parallel 4 ./test/clients

.PHONY: clients-fmt
clients-fmt: $(CLIENTS_TOOLS) ## format both clients, and generate the Python client for threads from that for asyncio
	@$(CLIENTS_PYTHON) && ruff check --quiet --fix-only && ruff format --quiet && python3 generate.py
	@cd clients/typescript && npx biome check --write

.PHONY: clients-lint
clients-lint: $(CLIENTS_TOOLS) ## check the types and the style of both clients
	@$(CLIENTS_PYTHON) && ruff check && ruff format --diff && python3 generate.py --check && \
		python3 -m mypy --cache-dir "$$PYTHONPATH/cache" .
	@cd clients/typescript && npx tsc --noEmit && npx biome check --error-on-warnings

.PHONY: clients-check
clients-check: build clients-lint ## also install their packages, and run one table of cases against them and the Go client
	@$(CLIENTS_TEST)

.PHONY: clients-browser
clients-browser: build ## run these cases and the manual's example in Chromium
	@$(CLIENTS_TEST) -clients chromium

clients/python/.build/installed: clients/python/requirements-build.txt
	@rm -rf $(@D) && $(EXAMPLES_PIP) --target $(@D) --requirement $< && touch $@

clients/typescript/node_modules: clients/typescript/package-lock.json
	@cd $(@D) && npm ci --include dev --ignore-scripts --no-audit --no-fund --loglevel=error
	@touch $@
