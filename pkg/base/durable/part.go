package durable

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
)

// idLength is the number of random letters in the name of a part.
const idLength = 8

var partName = regexp.MustCompile(fmt.Sprintf(`^(?s)(.+)\.[A-Z2-7]{%d}\.part$`, idLength))

// TargetOfPart returns the name of the file that a part was to become, or "" if name is not the name of a part.
func TargetOfPart(name string) string {
	match := partName.FindStringSubmatch(name)
	if match == nil {
		return ""
	}
	return match[1]
}

// CreatePart creates and locks a part of path. Until it is locked, a concurrent SweepParts may take it for a leftover and remove
// it. Then CreatePart creates another one.
func CreatePart(files FS, path string) (*File, error) {
	for {
		file, err := files.Create(fmt.Sprintf("%s.%s.part", path, rand.Text()[:idLength]))
		if err != nil {
			return nil, err
		}
		claimWait(file.File)

		_, err = os.Lstat(file.Name())
		if err == nil {
			return file, nil
		}
		file.Close()
		if !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
	}
}

// SweepParts removes the parts in dir that belong to the user uid, and whose processes have ended. target is the name of their
// file; "" selects all parts, and is only for directories of this program. Sweep ignores errors, because the next call
// tries again.
func SweepParts(dir, target string, uid int) {
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		of := TargetOfPart(e.Name())
		selected := of != "" && (target == "" || of == target)
		if selected && e.Type().IsRegular() && BelongsTo(e, uid) {
			removeUnlocked(filepath.Join(dir, e.Name()))
		}
	}
}

// BelongsTo reports whether the user uid owns a file. On Windows, where users have no such ID, it returns true.
func BelongsTo(file fs.DirEntry, uid int) bool {
	info, err := file.Info()
	if err != nil {
		return false
	}
	owner, _ := IDs(info)
	return uid < 0 || owner == uid
}

func removeUnlocked(path string) {
	part, err := os.OpenFile(path, os.O_RDWR|NoFollow|NoWait, 0)
	if err != nil {
		return
	}
	defer part.Close()

	if claim(part) {
		_ = os.Remove(path)
	}
}
