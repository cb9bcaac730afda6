package pebbledb

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"io"
	"io/fs"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2/batchrepr"
	"github.com/cockroachdb/pebble/v2/record"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/atomicfs"
	"github.com/cockroachdb/pebble/v2/wal"

	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
)

// The manifest lists the tables. Pebble takes a damaged record of it for one that a power failure has
// cut short, and continues without the tables that follow. So each manifest has a mirror.
const (
	manifestPrefix   = "MANIFEST-"
	mirrorPrefix     = "MIRROR-"
	maxManifestBytes = 1 << 30 // Pebble begins a new one at 128 MiB
)

func (d *databaseFS) mirrorOf(manifest string) string {
	return d.PathJoin(d.db.path, mirrorPrefix+strings.TrimPrefix(d.PathBase(manifest), manifestPrefix))
}

// mirror returns a file that writes to a new manifest and to its mirror.
func (d *databaseFS) mirror(manifest vfs.File, path string, c vfs.DiskWriteCategory) (vfs.File, error) {
	mirror, err := d.FS.Create(d.mirrorOf(path), c)
	if err != nil {
		return nil, errors.Join(err, manifest.Close())
	}
	return &mirroredFile{manifest, mirror, d}, nil
}

type mirroredFile struct {
	vfs.File
	mirror vfs.File
	files  *databaseFS
}

func (f *mirroredFile) Write(b []byte) (int, error) {
	f.files.manifests.Lock()
	defer f.files.manifests.Unlock()
	if _, err := f.File.Write(bytes.Clone(b)); err != nil { // a vfs.File may change what it writes
		return 0, err
	}
	return f.mirror.Write(b)
}

func (f *mirroredFile) Sync() error     { return errors.Join(f.File.Sync(), f.mirror.Sync()) }
func (f *mirroredFile) SyncData() error { return f.Sync() }
func (f *mirroredFile) Close() error    { return errors.Join(f.File.Close(), f.mirror.Close()) }

// manifest is the better one of a manifest and its mirror.
type manifest struct {
	path    string
	content []byte
	records [][]byte // the valid ones at its beginning
	worse   string   // the path of the other file if that differs, or ""
}

// readManifest returns a manifest, or its mirror if that has the same records and more.
func (d *databaseFS) readManifest(path string) (manifest, error) {
	d.manifests.Lock()
	defer d.manifests.Unlock()
	var both [2]manifest
	for i, name := range []string{path, d.mirrorOf(path)} {
		content, err := ReadFile(d.FS, name, maxManifestBytes)
		if err != nil && !errors.Is(err, fs.ErrNotExist) && !isDamage(err) {
			return manifest{}, err
		}
		both[i] = manifest{path: path, content: content, records: validRecords(content)}
	}
	m, mirror := both[0], both[1]
	if n := len(m.records); n < len(mirror.records) && slices.EqualFunc(m.records, mirror.records[:n], bytes.Equal) {
		m = mirror
		m.worse = path
	} else if !bytes.Equal(m.content, mirror.content) {
		m.worse = d.mirrorOf(path)
	}
	if len(m.records) == 0 {
		return m, Damaged("%s is missing or has no valid record", path)
	}
	return m, nil
}

func validRecords(content []byte) (records [][]byte) {
	for all := record.NewReader(bytes.NewReader(content), 0); ; {
		next, err := all.Next()
		if err != nil {
			return records
		}
		r, err := io.ReadAll(next)
		if err != nil {
			return records
		}
		records = append(records, r)
	}
}

// currentManifest returns the manifest that the marker names.
func (d *DB) currentManifest() (manifest, error) {
	name, err := atomicfs.ReadMarker(d.disk, d.path, "manifest")
	if err != nil {
		return manifest{}, err
	}
	version, err := atomicfs.ReadMarker(d.disk, d.path, "format-version")
	if err != nil {
		return manifest{}, err
	}
	if !strings.HasPrefix(name, manifestPrefix) || version == "" {
		return manifest{}, Damaged("%s has no database, or has lost a marker file", d.path)
	}
	return d.files.readManifest(d.disk.PathJoin(d.path, name))
}

// mendManifest makes a manifest and its mirror the same, and removes the mirrors of other manifests,
// which an earlier release leaves behind.
func (d *DB) mendManifest(m manifest) error {
	if m.worse == m.path {
		d.mended.Store(true)
		d.log.Warn("the list of tables was incomplete, and is restored from its mirror", "file", m.path,
			"hint", "check the disk, unless the power has failed")
	}
	if m.worse != "" {
		if err := d.NoteIfDamaged(datadir.Replace(d.disk, m.worse, m.content), m.worse); err != nil {
			return err
		}
	}
	names, err := d.disk.List(d.path)
	for _, name := range names {
		if path := d.disk.PathJoin(d.path, name); strings.HasPrefix(name, mirrorPrefix) && path != d.files.mirrorOf(m.path) {
			_ = d.files.removeSoon(path) // it only takes space
		}
	}
	return err
}

// fillManifestOf completes a copy of the database. Pebble copies only what it has written to a manifest
// since it opened the database, which is nothing before the first flush. It never appends to the manifest that it found.
func (d *DB) fillManifestOf(copied string) error {
	name, err := atomicfs.ReadMarker(d.disk, copied, "manifest")
	if err != nil {
		return err
	}
	path := d.disk.PathJoin(copied, name)
	if info, err := d.disk.Stat(path); err != nil || info.Size() > 0 {
		return err
	}
	m, err := d.files.readManifest(d.disk.PathJoin(d.path, name))
	if err != nil {
		return err
	}
	return datadir.Replace(d.disk, path, m.content)
}

// Mended reports whether Open has restored the manifest from its mirror.
func (d *DB) Mended() bool { return d.mended.Load() }

// The tags of the fields at the beginning of a manifest's record, and the number of a database's first write.
const (
	tagComparer    = 1
	tagFirstLog    = 2
	tagNextFile    = 3
	tagLastWrite   = 4
	tagPreviousLog = 9
	firstWrite     = 10
)

// position returns the first log whose writes are not in tables, and the number of the last write
// before the last record.
func (m manifest) position() (firstLog, lastWrite uint64) {
	lastWrite = firstWrite - 1
	for _, r := range m.records {
		for len(r) > 0 && (r[0] >= tagComparer && r[0] <= tagLastWrite || r[0] == tagPreviousLog) {
			tag := r[0]
			value, size := binary.Uvarint(r[1:])
			r = r[1+max(size, 0):]
			switch tag {
			case tagComparer:
				r = r[min(value, uint64(len(r))):]
			case tagFirstLog:
				firstLog = value
			case tagLastWrite:
				lastWrite = max(lastWrite, value)
			}
		}
	}
	return firstLog, lastWrite
}

// checkLogs returns an error if writes are missing between the tables and the logs, or between two
// logs. Pebble would replay the later writes without them. Writes are numbered without gaps.
func checkLogs(disk vfs.FS, dir string, m manifest) error {
	logs, err := wal.Scan(wal.Dir{FS: disk, Dirname: dir})
	firstLog, lastWrite := m.position()
	next := lastWrite + 1 // at most
	for _, log := range logs {
		if err != nil || uint64(log.Num) < firstLog {
			continue
		}
		batches := log.OpenForRead()
		for err == nil {
			first, count, ok := nextBatch(batches)
			if !ok {
				break // pebble.Open judges how a log ends
			}
			if first > next {
				err = Damaged("%s has lost %d writes before those in log %s", dir, first-next, log.Num)
			}
			next = first + count
		}
		err = cmp.Or(err, batches.Close())
	}
	return err
}

// nextBatch returns the number of the first write of the next batch in a log, and how many it has.
func nextBatch(batches wal.Reader) (first, count uint64, ok bool) {
	r, _, err := batches.NextRecord()
	if err != nil {
		return 0, 0, false
	}
	start := make([]byte, batchrepr.HeaderLen)
	_, err = io.ReadFull(r, start)
	header, ok := batchrepr.ReadHeader(start)
	return uint64(header.SeqNum), uint64(header.Count), ok && err == nil
}
