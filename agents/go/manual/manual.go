// Package manual checks that the Go code shown in the agents' manuals is compiled.
package manual

import (
	"os"
	"strings"
	"testing"
)

// IsCompiled fails if a manual shows a line of Go that the example does not contain. It checks the
// Go blocks of a page (```go) and the indented lines of a package comment. It skips complete programs,
// because xtask's tests run those.
func IsCompiled(t *testing.T, example string, manuals ...string) {
	t.Helper()
	compiled := lines(t, example, func(string) bool { return true })
	for _, manual := range manuals {
		shown := shown(t, manual)
		if len(shown) < 5 {
			t.Errorf("%s shows nothing", manual)
		}
		for _, line := range shown {
			if !strings.Contains(strings.Join(compiled, "\n")+"\n", line+"\n") {
				t.Errorf("%s shows what is not compiled: %s", manual, line)
			}
		}
	}
}

// shown returns the lines of Go in a manual.
func shown(t *testing.T, manual string) []string {
	t.Helper()
	inside := false
	return lines(t, manual, func(line string) bool {
		if strings.HasPrefix(line, "```") {
			inside = line == "```go"
			return false
		}
		inside = inside && line != "package main"
		return inside || strings.HasPrefix(line, "//\t")
	})
}

// lines returns the wanted lines of a file, without comments and with single spaces.
func lines(t *testing.T, file string, wanted func(string) bool) []string {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	var found []string
	for line := range strings.Lines(string(text)) {
		line = strings.TrimRight(line, "\n")
		if !wanted(line) {
			continue
		}
		line, _, _ = strings.Cut(strings.TrimPrefix(line, "//\t"), "// ")
		if line = strings.Join(strings.Fields(line), " "); line != "" {
			found = append(found, line)
		}
	}
	return found
}
