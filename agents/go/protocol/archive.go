package protocol

import (
	"archive/tar"
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"io"
	"os"
	"path"
	"path/filepath"
	"strings"
)

// The names in an archive; PROTOCOL.md describes the format.
const (
	archiveFormat = 1
	metaName      = "meta.json"
	groupName     = "group.json"
	sumsName      = "SHA256SUMS"
	errorName     = "error.txt"
)

func partFolder(number int) string { return fmt.Sprintf("quorate-snapshot/%d/", number) }

func appendSum(sums []byte, digest hash.Hash, name string) []byte {
	return fmt.Appendf(sums, "%x  %s\n", digest.Sum(nil), name)
}

// archiveMeta begins each part of an archive.
type archiveMeta struct {
	Format         int     `json:"format"`
	Implementation string  `json:"implementation"`
	Program        string  `json:"program"`
	ClusterID      *string `json:"cluster_id"`
	Member         string  `json:"member"`
	Parts          int     `json:"parts"`
}

// SnapshotGroup describes the snapshot of one group.
type SnapshotGroup struct {
	Group   string   `json:"group"`
	Index   uint64   `json:"index"`
	Term    uint64   `json:"term"`
	Members []Member `json:"members"`
	Burned  []string `json:"burned,omitempty"`
	// Folder has the group's files after [Unpack].
	Folder string `json:"-"`
}

// ErrDamaged means that a snapshot file is not complete and unchanged.
var ErrDamaged = errors.New("the file is damaged, truncated or not a snapshot of an agent")

// Unpack verifies a downloaded snapshot and writes its files below an empty folder. It refuses the
// snapshot of another library or cluster. clusterID is empty if the program has none.
func Unpack(file, folder, implementation, clusterID string) ([]SnapshotGroup, error) {
	source, err := os.Open(file)
	if err != nil {
		return nil, err
	}
	defer func() { _ = source.Close() }()
	archive := tar.NewReader(bufio.NewReader(source))
	var groups []SnapshotGroup
	for number, parts := 1, 1; number <= parts; number++ {
		partPath := filepath.Join(folder, fmt.Sprint(number))
		descriptions, err := unpackPart(archive, number, partPath)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", file, err)
		}
		var meta archiveMeta
		if err := readJSON(filepath.Join(partPath, metaName), &meta); err != nil {
			return nil, fmt.Errorf("%s: %w", file, err)
		}
		if err := meta.check(implementation, clusterID); err != nil {
			return nil, fmt.Errorf("%s: %w", file, err)
		}
		for _, description := range descriptions {
			group := SnapshotGroup{Folder: filepath.Dir(description)}
			if err := readJSON(description, &group); err != nil {
				return nil, fmt.Errorf("%s: %w", file, err)
			}
			groups = append(groups, group)
		}
		parts = meta.Parts
	}
	return groups, nil
}

func (m archiveMeta) check(implementation, clusterID string) error {
	found := ""
	if m.ClusterID != nil {
		found = *m.ClusterID
	}
	switch {
	case m.Format != archiveFormat:
		return fmt.Errorf("it has the format %d, and this program reads only %d", m.Format, archiveFormat)
	case m.Implementation != implementation:
		return fmt.Errorf("it is a snapshot of %q, not of %q", m.Implementation, implementation)
	case found != clusterID:
		return fmt.Errorf("it is a snapshot of the cluster %q, not of %q", found, clusterID)
	}
	return nil
}

// unpackPart returns the paths of the groups' descriptions.
func unpackPart(archive *tar.Reader, number int, folder string) (descriptions []string, err error) {
	var sums []byte
	for {
		header, err := archive.Next()
		if err != nil {
			return nil, ErrDamaged
		}
		name, isInPart := strings.CutPrefix(header.Name, partFolder(number))
		if !isInPart || !filepath.IsLocal(name) {
			return nil, ErrDamaged
		}
		if name == sumsName {
			listed, err := io.ReadAll(io.LimitReader(archive, int64(len(sums))+1))
			if err != nil || !bytes.Equal(listed, sums) {
				return nil, ErrDamaged
			}
			return descriptions, nil
		}
		target, digest := filepath.Join(folder, name), sha256.New()
		if err := writeFile(target, io.TeeReader(archive, digest)); err != nil {
			return nil, err
		}
		sums = appendSum(sums, digest, name)
		if path.Base(name) == groupName {
			descriptions = append(descriptions, target)
		}
	}
}

func writeFile(target string, content io.Reader) error {
	if err := os.MkdirAll(filepath.Dir(target), 0o700); err != nil {
		return err
	}
	file, err := os.OpenFile(target, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	if _, err = io.Copy(file, content); errors.Is(err, io.ErrUnexpectedEOF) {
		err = ErrDamaged
	}
	return errors.Join(err, file.Close())
}

func readJSON(file string, into any) error {
	content, err := os.ReadFile(file)
	if err != nil || json.Unmarshal(content, into) != nil {
		return ErrDamaged
	}
	return nil
}
