package notation

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/coreos/go-semver/semver"
)

// version matches a version at the start of a text. Only alpha, beta and rc mark a pre-release. Any other suffix names
// a vendor's build of that version, which must not sort before it.
var version = regexp.MustCompile(`^v?([0-9]+\.[0-9]+\.[0-9]+(?:-(?:alpha|beta|rc)\.?[0-9]+)?)(?:[^0-9].*)?$`)

// ParseVersion returns the version in a text without its suffix: 3.5.16 for v3.5.16-eks-1-33-10. It returns nil if the text
// does not start with a version.
func ParseVersion(text string) *semver.Version {
	match := version.FindStringSubmatch(text)
	if match == nil {
		return nil
	}

	v, err := semver.NewVersion(match[1])
	if err != nil { // a number is too large
		return nil
	}
	return v
}

// ImageTag returns the tag in the name of an image, or "" if it has none.
func ImageTag(image string) string {
	name, _, _ := strings.Cut(image, "@")
	last := name[strings.LastIndex(name, "/")+1:] // a registry may have a port
	_, tag, _ := strings.Cut(last, ":")
	return tag
}

// VersionOfImage returns the version in the tag of an image, or nil if it has none.
func VersionOfImage(image string) *semver.Version { return ParseVersion(ImageTag(image)) }

// MinorVersion returns a minor version such as "3.6", or "" for nil.
func MinorVersion(v *semver.Version) string {
	if v == nil {
		return ""
	}
	return fmt.Sprintf("%d.%d", v.Major, v.Minor)
}

// VersionOfData returns the minor version of etcd that has written a database, from its cluster version and its storage
// version. It returns "" if neither shows it: a cluster has version 3.0 in its first seconds.
func VersionOfData(cluster, storage string) string {
	newest := ParseVersion(cluster)
	if v := ParseVersion(storage); v != nil && (newest == nil || newest.LessThan(*v)) {
		newest = v
	}

	if MinorVersion(newest) == "3.0" {
		return ""
	}
	return MinorVersion(newest)
}

// IsMinorBefore compares minor versions as numbers: 3.9 is before 3.10. It returns false if one of them is not a version.
func IsMinorBefore(a, b string) bool {
	first := ParseVersion(a + ".0")
	second := ParseVersion(b + ".0")
	return first != nil && second != nil && first.LessThan(*second)
}
