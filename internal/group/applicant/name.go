package applicant

import (
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/internal/input"
	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
)

const maxNameFileBytes = 256

// SaveName notes in a data directory for which organisation its node has applied.
func SaveName(fs vfs.FS, dir, organisation string) error {
	return datadir.Replace(datadir.KeepOwner(fs), fs.PathJoin(dir, datadir.OrganisationName), []byte(organisation+"\n"))
}

// SavedName returns what SaveName has noted, or "" if that is missing or damaged.
func SavedName(fs vfs.FS, dir string) string {
	f, err := datadir.OpenRegular(fs, fs.PathJoin(dir, datadir.OrganisationName))
	if err != nil {
		return ""
	}
	defer f.Close()
	text, err := input.ReadAll(f, maxNameFileBytes)
	if err != nil {
		return ""
	}
	name, err := input.Organisation(input.Trim(string(text)))
	if err != nil {
		return ""
	}
	return name
}
