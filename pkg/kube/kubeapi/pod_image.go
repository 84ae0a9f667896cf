package kubeapi

// LacksImage reports whether the kubelet's reason for a waiting container means that it has not got the image.
func LacksImage(reason string) bool {
	switch reason {
	case "ErrImagePull", "ImagePullBackOff", "ErrImageNeverPull", "ImageInspectError", "InvalidImageName",
		"RegistryUnavailable", "SignatureValidationFailed":
		return true
	}
	return false
}
