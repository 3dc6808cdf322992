# The laboratory (docs/lab.md). Building it needs only Go; lab-check and lab-speed also need Chromium.

LAB_ADDR   ?= 127.0.0.1:8171
LAB_COMMIT  = $(shell git describe --always --dirty --abbrev=12 --exclude '*' 2>/dev/null || echo unknown)
LAB_BUILD   = cd web/lab && $(GO) run . -out $(ROOT)/dist/lab -commit $(LAB_COMMIT)

# `make sim LINK=…` runs LAB_REPLAY. The link may come from a stranger, so neither make nor the shell expands it.
unexport LINK
export LAB_LINK := $(value LINK)
LAB_REPLAY = $(GO) run $(WITH_BUGS) ./internal/testkit/lab/replay -commit $(LAB_COMMIT) -- "$$LAB_LINK"

.PHONY: lab
lab: ## build the laboratory into dist/lab, which any web server can serve
	@$(LAB_BUILD)

.PHONY: lab-serve
lab-serve: ## build the laboratory, serve it at LAB_ADDR and open it in a browser
	@$(LAB_BUILD) -serve $(LAB_ADDR)

.PHONY: lab-check
lab-check: bug-overlay ## replay the laboratory's challenges without their rules, and test its page in Chromium
	@$(GO) test $(WITH_BUGS) -vet=off ./internal/testkit/lab -run 'Rules?$$'
	@cd web && $(GO) test $(WITH_BUGS) -vet=off -count=1 ./lab
	@cd web && GOOS=js GOARCH=wasm $(GO) vet -trimpath ./lab/wasm

.PHONY: lab-speed
lab-speed: bug-overlay ## measure the laboratory's frames a second, with five nodes and 100 requests a second
	@cd web && $(GO) test $(WITH_BUGS) -vet=off -count=1 -v ./lab -run '^TestSpeed$$' -lab.measure 30s
