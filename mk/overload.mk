RUNS ?= 10

# It slows down everything else on the machine.
test-overload: build #> the demo beside eight busy loops, RUNS times (default 10) without an outage and with one
	RUNS=$(RUNS) $(TIER) -tag overload -v -- -timeout 2h | $(FIGURES)

.PHONY: test-overload
