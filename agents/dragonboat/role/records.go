package role

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"
)

// maxRecord limits the size of a file; a record has a few hundred bytes.
const maxRecord = 1 << 20

// Records are the local files of a host, one per replica, in a folder next to the NodeHost's own. A
// file is complete or absent: it is written to a temporary file, synced and renamed.
type Records struct {
	dir string
	mu  sync.Mutex
}

// OpenRecords opens the folder and creates it if necessary.
func OpenRecords(dir string) (*Records, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("open records: %w", err)
	}
	return &Records{dir: dir}, nil
}

func (r *Records) path(shard, replica uint64) string {
	return filepath.Join(r.dir, fmt.Sprintf("shard-%d-replica-%d.json", shard, replica))
}

// Read returns the record of a replica, or nil if there is none.
func (r *Records) Read(shard, replica uint64) (*Record, error) {
	path := r.path(shard, replica)
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read record: %w", err)
	}
	if info.Size() > maxRecord {
		return nil, fmt.Errorf("read record: %s is too large", path)
	}
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("read record: %w", err)
	}
	var record Record
	if err := json.Unmarshal(data, &record); err != nil {
		return nil, fmt.Errorf("read record %s: %w", path, err)
	}
	return &record, nil
}

// Write replaces the record of a replica.
func (r *Records) Write(record Record) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.write(record)
}

// Replace makes a record the only one of its shard, after a recovery. The memberships in the others
// could seem newer than the recovered one.
func (r *Records) Replace(record Record) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := r.write(record); err != nil {
		return err
	}
	paths, err := filepath.Glob(filepath.Join(r.dir, fmt.Sprintf("shard-%d-replica-*.json", record.Shard)))
	for _, path := range paths {
		if path != r.path(record.Shard, record.Replica) {
			err = errors.Join(err, os.Remove(path))
		}
	}
	return err
}

func (r *Records) write(record Record) error {
	record.At = time.Now().UTC()
	data, err := json.MarshalIndent(record, "", " ")
	if err != nil {
		return fmt.Errorf("write record: %w", err)
	}
	return replaceFile(r.path(record.Shard, record.Replica), append(data, '\n'))
}

// Update changes an existing record; without one it does nothing. change returns false to keep the
// record.
func (r *Records) Update(shard, replica uint64, change func(*Record) bool) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	record, err := r.Read(shard, replica)
	if err != nil || record == nil {
		return err
	}
	if !change(record) {
		return nil
	}
	return r.write(*record)
}

// Learn stores a membership if it is newer than the stored one.
func (r *Records) Learn(shard, replica uint64, membership *Membership) error {
	if membership == nil {
		return nil
	}
	return r.Update(shard, replica, func(record *Record) bool {
		if record.Membership != nil && record.Membership.Index >= membership.Index {
			return false
		}
		record.Membership = membership
		record.Removed = record.Removed || membership.HasRemoved(replica)
		return true
	})
}

// LearnStarts adds to the replicas of the shard that are known to have started.
func (r *Records) LearnStarts(shard, replica uint64, started []uint64) error {
	return r.Update(shard, replica, func(record *Record) bool {
		all := slices.Concat(record.StartedReplicas, started)
		slices.Sort(all)
		all = slices.Compact(all)
		changed := len(all) > len(record.StartedReplicas)
		record.StartedReplicas = all
		return changed
	})
}

// All returns every readable record of the host and skips the others.
func (r *Records) All() ([]Record, error) {
	paths, err := filepath.Glob(filepath.Join(r.dir, "shard-*-replica-*.json"))
	if err != nil {
		return nil, fmt.Errorf("list records: %w", err)
	}
	records := make([]Record, 0, len(paths))
	for _, path := range paths {
		var shard, replica uint64
		if _, err := fmt.Sscanf(filepath.Base(path), "shard-%d-replica-%d.json", &shard, &replica); err != nil {
			continue
		}
		if record, err := r.Read(shard, replica); err == nil && record != nil {
			records = append(records, *record)
		}
	}
	return records, nil
}

func replaceFile(path string, data []byte) (err error) {
	dir := filepath.Dir(path)
	file, err := os.CreateTemp(dir, ".new-*")
	if err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	defer func() {
		if err != nil {
			_ = os.Remove(file.Name())
			err = fmt.Errorf("write %s: %w", path, err)
		}
	}()
	_, err = file.Write(data)
	err = errors.Join(err, file.Sync(), file.Close())
	if err != nil {
		return err
	}
	if err = os.Rename(file.Name(), path); err != nil {
		return err
	}
	folder, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(folder.Sync(), folder.Close())
}
