package job

import (
	"errors"
	"os"

	"github.com/lp2pnode/lp2pnode/api/client/archive"
)

// chooseFile returns the receipt file that a path stands for: for a folder of them, the newest.
func (o *VerifyOptions) chooseFile(receiptFile string) (string, error) {
	if info, err := os.Stat(o.Path); o.Exclude != nil && (o.Content != nil || o.Path == "" || err == nil && !info.IsDir()) {
		return "", errors.New("patterns leave files out of a directory, but none is compared")
	}
	if o.Receipt != nil {
		return receiptFile, nil
	}
	return archive.Newest(receiptFile)
}
