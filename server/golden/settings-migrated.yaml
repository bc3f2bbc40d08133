# Written for the first releases.
proxy:
  # One core is for the database.
  httpWorkers: 2 # of four
  httpWorkersMin: 1
cluster:
  suspendMs: 2000
cluster.suspendMsMax: 20s
network: { tunnelNic: eth1 }
