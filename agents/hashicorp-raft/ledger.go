package agent

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
)

// formerMembers stores the ids of former members in a small file. The log loses them with its next
// snapshot, and a voter that returns empty under its old id may vote twice in a term.
type formerMembers struct {
	path    string
	written []string
}

const formerMembersName = "former-members.json"

func openFormerMembers(directory string, state *machine) (*formerMembers, error) {
	if directory == "" || state == nil {
		return &formerMembers{}, nil
	}
	if err := os.MkdirAll(directory, 0o700); err != nil {
		return nil, fmt.Errorf("the agent's directory: %w", err)
	}
	file := &formerMembers{path: filepath.Join(directory, formerMembersName)}
	content, err := os.ReadFile(file.path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return file, nil
	case err != nil:
		return nil, fmt.Errorf("ids of former members: %w", err)
	}
	if err := json.Unmarshal(content, &file.written); err != nil {
		return nil, fmt.Errorf("ids of former members in %s: %w", file.path, err)
	}
	state.remember(file.written)
	return file, nil
}

// keep writes the ids if they have changed.
func (l *formerMembers) keep(burned []string) error {
	if l.path == "" || slices.Equal(burned, l.written) {
		return nil
	}
	content, err := json.Marshal(burned)
	if err == nil {
		err = writeWhole(l.path, content)
	}
	if err == nil {
		l.written = slices.Clone(burned)
	}
	return err
}

// writeWhole replaces a file atomically: it is complete or unchanged.
func writeWhole(path string, content []byte) error {
	file, err := os.CreateTemp(filepath.Dir(path), ".writing-*")
	if err != nil {
		return err
	}
	_, err = file.Write(content)
	if err == nil {
		err = file.Sync()
	}
	if closed := file.Close(); err == nil {
		err = closed
	}
	if err == nil {
		err = os.Rename(file.Name(), path)
	}
	if err != nil {
		_ = os.Remove(file.Name())
	}
	return err
}
