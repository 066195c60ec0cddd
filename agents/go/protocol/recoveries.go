package protocol

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
)

const (
	recoveriesName = "recoveries.txt"
	// Each group of a host may have a recovery of its own.
	reportedRecoveries = 16
)

// RecordRecovery stores, next to a node's data, that an offline recovery has succeeded, and from which
// snapshot. Only this distinguishes a recovered node from a restarted one. Without an id it does nothing.
func RecordRecovery(directory, id, snapshotFile string) error {
	if id == "" {
		return nil
	}
	if directory == "" {
		return errors.New("cannot record the recovery, because the agent has no directory")
	}
	if snapshotFile != "" {
		snapshot, err := os.Open(snapshotFile)
		if err != nil {
			return err
		}
		digest := sha256.New()
		_, err = io.Copy(digest, snapshot)
		if err := errors.Join(err, snapshot.Close()); err != nil {
			return err
		}
		id = fmt.Sprintf("%s:%x", id, digest.Sum(nil))
	}
	if err := os.MkdirAll(directory, 0o700); err != nil {
		return err
	}
	file, err := os.OpenFile(filepath.Join(directory, recoveriesName), os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(file, id)
	return errors.Join(err, file.Sync(), file.Close())
}

// RecordedRecoveries returns the newest records of [RecordRecovery], oldest first.
func RecordedRecoveries(directory string) []string {
	if directory == "" {
		return nil
	}
	// A record that cannot be read proves nothing.
	content, _ := os.ReadFile(filepath.Join(directory, recoveriesName))
	records := strings.Fields(string(content))
	return records[max(0, len(records)-reportedRecoveries):]
}
