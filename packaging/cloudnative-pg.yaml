# A cluster of CloudNativePG with stream as an image volume, and the extension in its database.
# Replace registry.example.org with your registry, here and below, and run:
#
#   docker build -f packaging/Dockerfile --target extension --build-arg PG=18 \
#       -t registry.example.org/stream-extension:18 .
#   docker push registry.example.org/stream-extension:18
#   kubectl apply -f packaging/cloudnative-pg.yaml
#
# The server's image must be based on Debian 13, and have the extension's CPU architecture.
#
# A server cannot start if it preloads a library that is not mounted yet.  For an existing cluster:
#
# 1. Add the image under postgresql.extensions, and wait for the servers to restart.
# 2. Add stream to shared_preload_libraries.
# 3. Run the statements under postInitApplicationSQL.
#
# Requires CloudNativePG 1.27, PostgreSQL 18 and Kubernetes 1.33, or later versions.
# Kubernetes 1.33 and 1.34 need the ImageVolume feature gate.
apiVersion: postgresql.cnpg.io/v1
kind: Cluster
metadata:
  name: events
spec:
  instances: 2
  imageName: ghcr.io/cloudnative-pg/postgresql:18-minimal-trixie
  storage:
    size: 10Gi
  bootstrap:
    initdb:
      database: app
      owner: app
      postInitApplicationSQL:
        - CREATE EXTENSION stream
        # Lets the application create streams.
        - GRANT INSERT ON stream.streams TO app
  postgresql:
    extensions:
      - name: stream
        image:
          reference: registry.example.org/stream-extension:18
    shared_preload_libraries: [stream]
    parameters:
      stream.memory: 1GB
      stream.max_handlers: "8"
      # Parallel queries must leave 16 slots free.
      max_parallel_workers: "32"
      max_worker_processes: "48"
---
apiVersion: postgresql.cnpg.io/v1
kind: Database
metadata:
  name: events-app
spec:
  cluster:
    name: events
  name: app
  owner: app
  extensions:
    - name: stream
