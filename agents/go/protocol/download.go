package protocol

import (
	"archive/tar"
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"time"
)

const (
	// downloadBodyLimit has room for the names of a hundred thousand groups.
	downloadBodyLimit = 8 << 20
	// stallLimit is how long a client may leave the data of a download unread.
	stallLimit = time.Minute
)

// Exporter is a [Node] whose snapshots can be downloaded. Its capability for [Snapshot] must have
// Download set.
type Exporter interface {
	// Export takes a snapshot of this node's replica of a group, in any role and without a quorum,
	// and passes it to send. The server runs one export at a time.
	Export(ctx context.Context, group string, send func(SnapshotGroup, ...SnapshotFile) error) error
}

// SnapshotFile is one file of a group's snapshot, in the library's own format.
type SnapshotFile struct {
	// Name has no folder.
	Name    string
	Size    int64
	Content io.Reader
}

// downloadRequest asks for one part of an archive. The parts of several hosts, one after the other,
// are one archive.
type downloadRequest struct {
	// Groups are all that run on this node if there are none.
	Groups []string `json:"groups"`
	Part   int      `json:"part"`
	Parts  int      `json:"parts"`
}

func (s *Server) download(w http.ResponseWriter, request *http.Request) {
	exporter, wanted, refused := s.readDownload(w, request)
	if refused != nil {
		refused.write(w)
		return
	}
	if !s.isExporting.CompareAndSwap(false, true) {
		InProgress("Another snapshot is being downloaded.").write(w)
		return
	}
	defer s.isExporting.Store(false)
	w.Header().Set("Content-Type", "application/x-tar")
	part := &partWriter{archive: tar.NewWriter(flushingWriter{w}), number: wanted.Part}
	if err := s.writePart(request.Context(), exporter, wanted, part); err != nil {
		// The status is sent already. The archive stays incomplete, and ends with the reason.
		_ = part.addBytes(errorName, []byte(err.Error()))
		_ = part.archive.Flush()
	}
}

func (s *Server) readDownload(w http.ResponseWriter, request *http.Request) (Exporter, downloadRequest, *Refusal) {
	wanted := downloadRequest{Part: 1, Parts: 1}
	if rightsIn(request) < MayChange {
		return nil, wanted, notAllowed()
	}
	exporter, isExporter := s.node.(Exporter)
	if !isExporter || !s.node.Identity().hasDownload() {
		return nil, wanted, Rule("not-supported", "This program keeps its snapshots; they cannot be downloaded.")
	}
	err := json.NewDecoder(http.MaxBytesReader(w, request.Body, downloadBodyLimit)).Decode(&wanted)
	if err != nil || wanted.Part < 1 || wanted.Part > wanted.Parts {
		return nil, wanted, Malformed("The body must be a JSON object, with `part` between 1 and `parts`.")
	}
	s.refresh()
	if len(wanted.Groups) == 0 {
		for _, line := range s.table.Since("").Groups {
			if line.State != Witness && line.State != Outside && line.State != Stopped {
				wanted.Groups = append(wanted.Groups, line.Group)
			}
		}
	}
	if len(wanted.Groups) == 0 {
		return nil, wanted, Rule("nothing-applied", "This node runs no replica with data.")
	}
	for _, group := range wanted.Groups {
		if !s.table.Has(group) {
			return nil, wanted, UnknownGroup()
		}
	}
	return exporter, wanted, nil
}

func (i Identity) hasDownload() bool {
	for _, capability := range i.Capabilities {
		if capability.Action == Snapshot {
			return capability.Download
		}
	}
	return false
}

func (s *Server) writePart(ctx context.Context, exporter Exporter, wanted downloadRequest, part *partWriter) error {
	identity := s.node.Identity()
	meta := archiveMeta{
		Format: archiveFormat, Implementation: identity.Implementation, Program: identity.Program,
		ClusterID: identity.ClusterID, Member: identity.Member, Parts: wanted.Parts,
	}
	if err := part.addJSON(metaName, meta); err != nil {
		return err
	}
	for n, group := range wanted.Groups {
		send := func(description SnapshotGroup, files ...SnapshotFile) error {
			description.Group = group
			return part.addGroup(n+1, description, files)
		}
		if err := exporter.Export(ctx, group, send); err != nil {
			return fmt.Errorf("%s cannot export the group %s: %w", identity.Member, group, err)
		}
	}
	if err := part.addBytes(sumsName, part.sums); err != nil {
		return err
	}
	if wanted.Part < wanted.Parts {
		// Only the last part has the blocks that end an archive.
		return part.archive.Flush()
	}
	return part.archive.Close()
}

// partWriter writes the entries of one part and collects their checksums.
type partWriter struct {
	archive *tar.Writer
	number  int
	sums    []byte
}

func (p *partWriter) addGroup(number int, description SnapshotGroup, files []SnapshotFile) error {
	if err := p.addJSON(fmt.Sprintf("%d/%s", number, groupName), description); err != nil {
		return err
	}
	for _, file := range files {
		if err := p.add(fmt.Sprintf("%d/%s", number, file.Name), file.Size, file.Content); err != nil {
			return err
		}
	}
	return nil
}

func (p *partWriter) addJSON(name string, value any) error {
	content, err := json.Marshal(value)
	if err != nil {
		return err
	}
	return p.addBytes(name, content)
}

func (p *partWriter) addBytes(name string, content []byte) error {
	return p.add(name, int64(len(content)), bytes.NewReader(content))
}

func (p *partWriter) add(name string, size int64, content io.Reader) error {
	header := &tar.Header{Name: partFolder(p.number) + name, Size: size, Mode: 0o600, Format: tar.FormatGNU}
	if err := p.archive.WriteHeader(header); err != nil {
		return err
	}
	digest := sha256.New()
	if _, err := io.CopyN(io.MultiWriter(p.archive, digest), content, size); err != nil {
		return err
	}
	p.sums = appendSum(p.sums, digest, name)
	return nil
}

// flushingWriter lets a download take any time while it makes progress, whatever the listener's limits.
type flushingWriter struct{ response http.ResponseWriter }

func (f flushingWriter) Write(data []byte) (int, error) {
	controller := http.NewResponseController(f.response)
	// A host's own middleware may support neither deadlines nor flushing.
	_ = controller.SetWriteDeadline(time.Now().Add(stallLimit))
	written, err := f.response.Write(data)
	_ = controller.Flush()
	return written, err
}
