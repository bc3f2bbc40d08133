# Written for the first releases.
proxy:
  # One core is for the database.
  frontThreads: 2 # of four
  frontThreadsKept: 1
cluster:
  asideMs: 2s
  suspendMs: 2000
cluster.asideMsMax: 20s
network: { tunnelCard: eth1 }
