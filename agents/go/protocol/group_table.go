package protocol

import (
	"cmp"
	"container/list"
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"sync"
)

const (
	// maxGone is how many removed groups are remembered. A client with an older revision gets the
	// full state.
	maxGone = 4096
	// maxNotices is how many notices are kept for slow event streams.
	maxNotices = 256
)

// GroupTable is the bulk state: one row per group, ordered by the last change. A revision is a
// position in that order, so a delta costs only as much as its size. Safe for concurrent use; no
// call blocks on another client.
type GroupTable struct {
	mutex sync.Mutex
	// epoch distinguishes the revisions of this table from those of another.
	epoch string
	moved uint64
	// floor is the oldest revision for which removed groups are still recorded.
	floor uint64
	// rows are ordered by last change; the newest is at the back.
	rows   *list.List
	byName map[string]*list.Element
	gone   int
	// sorted are the present groups by name; nil if they must be sorted again.
	sorted  []*row
	notices []Notice
	// noticeCount is the total number of notices ever added.
	noticeCount uint64
	changed     chan struct{}
}

type row struct {
	summary GroupSummary
	moved   uint64
	gone    bool
}

// NewGroupTable returns an empty table.
func NewGroupTable() *GroupTable {
	return &GroupTable{
		epoch: RandomName(), rows: list.New(), byName: map[string]*list.Element{},
		changed: make(chan struct{}),
	}
}

// RandomName returns eight random bytes as hex text, for an instance or an epoch.
func RandomName() string {
	var bytes [8]byte
	// Never fails on the platforms that Go supports. Zeroes would only make two names equal.
	_, _ = rand.Read(bytes[:])
	return hex.EncodeToString(bytes[:])
}

// GroupRevision is equal for two lines exactly when they differ in nothing but indexes.
func (s *GroupSummary) GroupRevision() string {
	leader, stopped, claims := "-", "", ""
	if s.Leader != nil {
		leader = *s.Leader
	}
	if s.Fault != nil {
		stopped = "!"
	}
	if s.ClaimsLeadership {
		claims = "*"
	}
	return fmt.Sprintf("%s.%d.%s.%s%s%s",
		s.State, s.Term, leader, s.MembershipRevision, claims, stopped)
}

func sameButIndexes(a, b *GroupSummary) bool {
	sameLeader := (a.Leader == nil) == (b.Leader == nil) &&
		(a.Leader == nil || *a.Leader == *b.Leader)
	return sameLeader && a.State == b.State && a.Term == b.Term &&
		a.MembershipRevision == b.MembershipRevision && a.Member == b.Member &&
		a.ClaimsLeadership == b.ClaimsLeadership && (a.Fault == nil) == (b.Fault == nil)
}

// Put sets the current state of a group.
func (t *GroupTable) Put(summary GroupSummary) {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	element, known := t.byName[summary.Group]
	if !known {
		t.sorted = nil
		element = t.rows.PushBack(&row{})
		t.byName[summary.Group] = element
	} else if entry := entryOf(element); entry.gone {
		t.sorted = nil
		t.gone--
		entry.gone = false
	} else if sameButIndexes(&entry.summary, &summary) {
		entry.summary = summary
		return
	}
	entryOf(element).summary = summary
	t.move(element)
}

// Remove removes a group from the table.
func (t *GroupTable) Remove(group string) {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	element, known := t.byName[group]
	if !known || entryOf(element).gone {
		return
	}
	t.sorted = nil
	entry := entryOf(element)
	entry.gone, entry.summary = true, GroupSummary{Group: group}
	t.gone++
	t.move(element)
	if t.gone > maxGone {
		t.forgetOldestGone()
	}
}

// isOutside reports whether the node belongs to no group.
func (t *GroupTable) isOutside() bool {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	for element := t.rows.Back(); element != nil; element = element.Prev() {
		if entry := entryOf(element); !entry.gone && entry.summary.State != Outside {
			return false
		}
	}
	return true
}

// Notify sends a notice to the connected event streams.
func (t *GroupTable) Notify(notice Notice) {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	if len(t.notices) == maxNotices {
		t.notices = slices.Delete(t.notices, 0, maxNotices/2)
	}
	t.notices = append(t.notices, notice)
	t.noticeCount++
	t.wake()
}

// Has reports whether the group is on the table.
func (t *GroupTable) Has(group string) bool {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	element, known := t.byName[group]
	return known && !entryOf(element).gone
}

// Since returns the changes since a revision, or everything if the revision is unknown.
func (t *GroupTable) Since(revision string) Groups {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	answer := Groups{Revision: t.revision(t.moved), Groups: []GroupSummary{}, Gone: []string{}}
	since, known := t.place(revision)
	if !known {
		answer.Complete = true
		answer.Groups = t.all()
		return answer
	}
	for element := t.rows.Back(); element != nil; element = element.Prev() {
		entry := entryOf(element)
		if entry.moved <= since {
			break
		}
		if entry.gone {
			answer.Gone = append(answer.Gone, entry.summary.Group)
		} else {
			answer.Groups = append(answer.Groups, entry.summary)
		}
	}
	return answer
}

// after returns up to `most` groups that changed after a position, oldest first, and the position
// where the list ends.
func (t *GroupTable) after(since uint64, most int) (groups []string, next uint64, wait <-chan struct{}) {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	first := t.rows.Back()
	for first != nil && first.Prev() != nil && entryOf(first.Prev()).moved > since {
		first = first.Prev()
	}
	next = t.moved
	for element := first; element != nil; element = element.Next() {
		entry := entryOf(element)
		if entry.moved <= since || entry.gone {
			continue
		}
		if len(groups) == most {
			return groups, next, t.changed
		}
		groups, next = append(groups, entry.summary.Group), entry.moved
	}
	return groups, t.moved, t.changed
}

func (t *GroupTable) newest() uint64 {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	return t.moved
}

// noticesAfter returns the notices after the given count, as far as they are kept.
func (t *GroupTable) noticesAfter(noticeCount uint64) ([]Notice, uint64) {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	missing := min(t.noticeCount-noticeCount, uint64(len(t.notices)))
	return slices.Clone(t.notices[uint64(len(t.notices))-missing:]), t.noticeCount
}

func (t *GroupTable) all() []GroupSummary {
	if t.sorted == nil {
		t.sorted = make([]*row, 0, len(t.byName))
		for _, element := range t.byName {
			if entry := entryOf(element); !entry.gone {
				t.sorted = append(t.sorted, entry)
			}
		}
		slices.SortFunc(t.sorted, func(x, y *row) int { return cmp.Compare(x.summary.Group, y.summary.Group) })
	}
	// Put similar lines next to each other: thousands of lines then compress 5% better.
	byTermAndLeader := slices.Clone(t.sorted)
	slices.SortStableFunc(byTermAndLeader, func(x, y *row) int {
		return cmp.Or(cmp.Compare(x.summary.Term, y.summary.Term), cmp.Compare(nameOf(x.summary.Leader), nameOf(y.summary.Leader)))
	})
	groups := make([]GroupSummary, len(byTermAndLeader))
	for n, entry := range byTermAndLeader {
		groups[n] = entry.summary
	}
	return groups
}

func nameOf(leader *string) string {
	if leader == nil {
		return ""
	}
	return *leader
}

func (t *GroupTable) move(element *list.Element) {
	t.moved++
	entryOf(element).moved = t.moved
	t.rows.MoveToBack(element)
	t.wake()
}

func (t *GroupTable) wake() {
	close(t.changed)
	t.changed = make(chan struct{})
}

func (t *GroupTable) forgetOldestGone() {
	for element := t.rows.Front(); element != nil; element = element.Next() {
		if entry := entryOf(element); entry.gone {
			t.floor = entry.moved
			t.gone--
			delete(t.byName, entry.summary.Group)
			t.rows.Remove(element)
			return
		}
	}
}

func (t *GroupTable) revision(moved uint64) string { return fmt.Sprintf("%s-%d", t.epoch, moved) }

func (t *GroupTable) place(revision string) (uint64, bool) {
	epoch, count, found := strings.Cut(revision, "-")
	var since uint64
	if !found || epoch != t.epoch {
		return 0, false
	}
	if _, err := fmt.Sscanf(count, "%d", &since); err != nil {
		return 0, false
	}
	return since, since >= t.floor && since <= t.moved
}

func entryOf(element *list.Element) *row {
	entry, ok := element.Value.(*row)
	if !ok {
		return &row{}
	}
	return entry
}
