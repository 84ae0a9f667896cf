// Package stores tests buckets and archives with real S3 servers that differ from Amazon's: SeaweedFS, MinIO and
// "rclone serve s3". The tests need the build tag stores. They install the servers from conda-forge.
package stores
