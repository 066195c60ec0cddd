package protocol

import (
	"encoding/json"
	"math/rand/v2"
	"os"
	"strconv"
	"testing"
)

// chance generates random values.
type chance struct{ *rand.Rand }

// newChance prints its seed, and takes it from QUORATE_TEST_SEED if that is set.
func newChance(t *testing.T) chance {
	t.Helper()
	seed := uint64(1)
	if text := os.Getenv("QUORATE_TEST_SEED"); text != "" {
		var err error
		if seed, err = strconv.ParseUint(text, 10, 64); err != nil {
			t.Fatal("QUORATE_TEST_SEED:", err)
		}
	}
	t.Logf("QUORATE_TEST_SEED=%d", seed)
	return chance{rand.New(rand.NewPCG(seed, 0))}
}

// specialStrings are strings that JSON escapes, that look escaped, or that are not valid UTF-8.
var specialStrings = []string{
	"a", "/", "'", "<", ">", "&", "\"", "\\", "\x00", "\b", "\t", "\n", "\f", "\r", "\x1f", "\x7f", "é", "😀", "\u2028", "\u2029",
	"\ufffd", "\xc3", "\xff", "\xed\xa0\x80",
}

func (c chance) text() (made string) {
	for range c.IntN(6) {
		made += specialStrings[c.IntN(len(specialStrings))]
	}
	return made
}

func (c chance) line() GroupSummary {
	line := GroupSummary{
		Member: c.text(), MembershipRevision: c.text(), Voters: int(c.Uint64()), Learners: c.IntN(3), Group: c.text(),
		Term: c.Uint64(), State: State(c.text()), ClaimsLeadership: c.IntN(2) == 0,
	}
	if fault := c.text(); c.IntN(2) == 0 {
		line.Fault = &fault
	}
	if leader := c.text(); c.IntN(2) == 0 {
		line.Leader = &leader
	}
	if c.IntN(2) == 0 {
		line.LastIndex, line.CommitIndex = Pointer(c.Uint64()>>c.IntN(64)), Pointer(c.Uint64())
	}
	return line
}

func TestRandomBulkStateMatchesEncodingJSON(t *testing.T) {
	c := newChance(t)
	for range 5000 {
		groups := Groups{Revision: c.text(), Complete: c.IntN(2) == 0, Groups: []GroupSummary{}, Gone: []string{}}
		for range c.IntN(3) {
			groups.Groups, groups.Gone = append(groups.Groups, c.line()), append(groups.Gone, c.text())
		}
		wanted, err := json.Marshal(groups)
		if err != nil {
			t.Fatal(err)
		}
		if written, _ := encode(groups); string(written) != string(wanted) {
			t.Fatalf("%s\nis not\n%s", written, wanted)
		}
	}
}
