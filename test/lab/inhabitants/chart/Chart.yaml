apiVersion: v2
name: records
description: Writes numbered records to its volumes, and can say whether all of them are there.
version: 1.0.0
