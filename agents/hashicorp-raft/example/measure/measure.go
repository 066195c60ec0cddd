// Package measure measures startup: how long a node that was down needs until it is ready, under
// different conditions.
package measure

import (
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"sync"
	"text/tabwriter"
	"time"

	"github.com/hashicorp/raft"

	"unpublished.invalid/quorate/agents/hashicorp-raft/example/node"
	"unpublished.invalid/quorate/agents/hashicorp-raft/startup"
)

// trial is one combination of conditions.
type trial struct {
	name string
	// maxAppend is raft.Config.MaxAppendEntries.
	maxAppend int
	// had is the number of entries before the node stops, missed the number written while it is
	// down.
	had, missed int
	// ownSnapshot is taken on the node before it stops, leaderSnapshot on the leader while the node
	// is down.
	ownSnapshot, leaderSnapshot bool
	persistEvery                time.Duration
	// killed prevents the node from writing its applied index at the end.
	killed bool
	// wiped deletes the node's data: it returns like a new learner.
	wiped bool
	// load is the number of entries written per second while the node starts.
	load int64
}

// result is the measured result.
type result struct {
	ready   time.Duration
	again   uint64
	applied uint64
	writes  uint64
}

// Run measures all conditions and prints a table.
func Run(arguments []string, out io.Writer) error {
	flags := flag.NewFlagSet("measure", flag.ContinueOnError)
	entries := flags.Int("entries", 10_000, "entries in the log")
	runs := flags.Int("runs", 3, "runs of each setting; the median is printed")
	if err := flags.Parse(arguments); err != nil {
		return err
	}
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	_, _ = fmt.Fprintln(table, "setting\tready after\tentries replayed\tof these new to the hook\twrites of the index before")
	for _, each := range trials(*entries) {
		middle, err := each.middleOf(*runs)
		if err != nil {
			return fmt.Errorf("%s: %w", each.name, err)
		}
		_, _ = fmt.Fprintf(table, "%s\t%d ms\t%d\t%d\t%d\n",
			each.name, middle.ready.Milliseconds(), middle.applied, middle.again, middle.writes)
	}
	return table.Flush()
}

func trials(entries int) []trial {
	list := []trial{{name: "nothing missed, no snapshot", maxAppend: 64, had: entries}}
	for _, size := range []int{16, 64, 256, 1024} {
		list = append(list, trial{
			name:      fmt.Sprintf("all missed, MaxAppendEntries %d", size),
			maxAppend: size, missed: entries,
		})
	}
	list = append(list,
		trial{
			name:      "all missed, MaxAppendEntries 64, 500 writes a second meanwhile",
			maxAppend: 64, missed: entries, load: 500,
		},
		trial{name: "nothing missed, own snapshot", maxAppend: 64, had: entries, ownSnapshot: true},
		trial{name: "all missed, leader's snapshot", maxAppend: 64, missed: entries, leaderSnapshot: true, wiped: true},
	)
	for _, every := range []time.Duration{100 * time.Millisecond, time.Second, 10 * time.Second} {
		list = append(list, trial{
			name:      fmt.Sprintf("killed while writing, index kept every %s", every),
			maxAppend: 64, had: entries, persistEvery: every, killed: true,
		})
	}
	return list
}

func (t trial) middleOf(runs int) (result, error) {
	results := make([]result, 0, runs)
	for range max(1, runs) {
		one, err := t.run()
		if err != nil {
			return result{}, err
		}
		at := len(results)
		for at > 0 && results[at-1].ready > one.ready {
			at--
		}
		results = append(results[:at], append([]result{one}, results[at:]...)...)
	}
	return results[len(results)/2], nil
}

// nodePair is a pair of nodes: one that always leads, one that is restarted.
type nodePair struct {
	dir           string
	trial         trial
	a, b          *node.Node
	secondOptions node.Options
}

func (t trial) run() (result, error) {
	dir, err := os.MkdirTemp("", "measure-")
	if err != nil {
		return result{}, err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	s := &nodePair{dir: dir, trial: t}
	defer s.close()
	if err := s.prepare(); err != nil {
		return result{}, err
	}
	return s.restart()
}

func (s *nodePair) close() {
	for _, each := range []*node.Node{s.a, s.b} {
		if each != nil {
			_ = each.Close()
		}
	}
}

func (s *nodePair) options(id string) (node.Options, error) {
	port, err := freePort()
	return node.Options{
		ID: id, ClusterID: "measure", Dir: filepath.Join(s.dir, id), Raft: port, Token: "measure",
		Bootstrap: id == "a", PersistEvery: s.trial.persistEvery,
		Tune: func(config *raft.Config) {
			config.MaxAppendEntries = s.trial.maxAppend
			config.SnapshotThreshold = 1 << 40
			if s.trial.leaderSnapshot {
				config.TrailingLogs = 1
			}
		},
	}, err
}

// prepare writes the log; the second node takes part in the first section.
func (s *nodePair) prepare() error {
	for _, id := range []string{"a", "b"} {
		options, err := s.options(id)
		if err != nil {
			return err
		}
		running, err := node.Start(options)
		if err != nil {
			return err
		}
		if id == "a" {
			s.a = running
			err = wait("a leads", func() bool { return running.Starting.Report().Phase == startup.Ready })
		} else {
			s.b, s.secondOptions = running, options
			err = s.a.Raft.AddNonvoter("b", raft.ServerAddress(options.Raft), 0, 0).Error()
		}
		if err != nil {
			return err
		}
	}
	if err := wait("b is ready", func() bool { return s.b.Starting.Report().Phase == startup.Ready }); err != nil {
		return err
	}
	if err := s.writeWhatItHad(); err != nil {
		return err
	}
	_ = s.b.Close()
	if s.trial.wiped {
		if err := os.RemoveAll(s.secondOptions.Dir); err != nil {
			return err
		}
	}
	if err := write(s.a, "missed", s.trial.missed); err != nil {
		return err
	}
	if s.trial.leaderSnapshot {
		return s.a.Raft.Snapshot().Error()
	}
	return nil
}

func (s *nodePair) writeWhatItHad() error {
	if err := write(s.a, "had", s.trial.had); err != nil {
		return err
	}
	level := func() bool { return s.b.Starting.Report().Applied >= s.a.Raft.CommitIndex() }
	if err := wait("b is level", level); err != nil {
		return err
	}
	if s.trial.ownSnapshot {
		return s.b.Raft.Snapshot().Error()
	}
	if !s.trial.killed {
		return nil
	}
	// Under a steady load, with the file as it was in the middle of it.
	s.a.Load(5000)
	time.Sleep(2300 * time.Millisecond)
	path := filepath.Join(s.secondOptions.Dir, "applied")
	content, err := os.ReadFile(path)
	s.a.Load(0)
	if err != nil {
		return err
	}
	_ = s.b.Close()
	return os.WriteFile(path, content, 0o600)
}

func (s *nodePair) restart() (result, error) {
	var mutex sync.Mutex
	var reported *startup.Start
	writes := s.b.Persisted.Writes()
	s.secondOptions.OnReady = func(start startup.Start) {
		mutex.Lock()
		defer mutex.Unlock()
		reported = &start
	}
	s.a.Load(s.trial.load)
	running, err := node.Start(s.secondOptions)
	if err != nil {
		return result{}, err
	}
	s.b = running
	ready := func() bool {
		mutex.Lock()
		defer mutex.Unlock()
		return reported != nil
	}
	if err := wait("b is ready again", ready); err != nil {
		return result{}, err
	}
	again := reported.Applied - min(reported.Before, reported.Applied)
	return result{ready: reported.Took, again: again, applied: running.Applied(), writes: writes}, nil
}

// write writes in batches that fit into the queue of a state machine.
func write(to *node.Node, prefix string, count int) error {
	for done := 0; done < count; done += 2000 {
		portion := min(2000, count-done)
		if err := to.PutMany(fmt.Sprintf("%s-%d", prefix, done), portion); err != nil {
			return err
		}
	}
	return nil
}

func wait(what string, holds func() bool) error {
	for end := time.Now().Add(2 * time.Minute); time.Now().Before(end); time.Sleep(2 * time.Millisecond) {
		if holds() {
			return nil
		}
	}
	return fmt.Errorf("never seen: %s", what)
}

func freePort() (string, error) {
	for range 200 {
		port := 15000 + 2*rand.IntN(2500)
		first, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", port))
		if err != nil {
			continue
		}
		second, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", port+1))
		_ = first.Close()
		if err == nil {
			_ = second.Close()
			return fmt.Sprintf("127.0.0.1:%d", port), nil
		}
	}
	return "", fmt.Errorf("no two free ports in a row")
}
