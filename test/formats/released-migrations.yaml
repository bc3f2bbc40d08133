# The digest (migration-digest.ts) of each migration of releases 196d9d5, 9fb59517, 88e80482,
# 8df1d06c, d0dab476, 20d41286d and 8959b0c45, by module and in order. Digests are added at a
# release and never changed.
identity:
  - '761ccbee0b0c7d67' # 1
  - '0175e031ea538064' # 2
  - 'f1b52ea88231df78' # 3
  - '404ec4c89a0b6556' # 4
  - 'ae3a98f54b4a17d9' # 5
  - 'd15c90b5de235a2b' # 6
  - '673b2bebfdfd6d6c' # 7
  - 'd48422a69c1a3a42' # 8
  - 'b8938e0ede84681c' # 9
image:
  - 'f5823ce130172c6d' # 1
  - 'd976f37eda58780e' # 2
  - '070f5b7030eb9a45' # 3
  - 'e71568c68040ae99' # 4
operations:
  - 'f9183f287b6a84d5' # 1
  - 'fd5fd44624751b7c' # 2
  - '709b62200f17d254' # 3
quotas:
  - '46689ccaaf98bf76' # 1
journal:
  - '1cab30a5f469d88c' # 1
  - '0f8d9d2f60621110' # 2
  - 'a3212ba4cd401a0f' # 3
  - 'da648c37d2a0e6db' # 4
  - 'f8bfebe9c7bf643c' # 5
volume:
  - 'c86e7c2ce4905947' # 1
  - '49bbdd95a668d5b3' # 2
  - 'bb18f7556e2841d9' # 3
  - '9b0a63809db77773' # 4
  - 'f1d1b7aadd8c642c' # 5
  - 'e0627c8f6c35a540' # 6
  - '2fba4b4052eeb1c0' # 7
  - '9f4fc7171e88555e' # 8
  - '200c4db935834214' # 9
  - 'fddcd70b94f3108a' # 10
  - '4e27129a28658789' # 11
  - '3da69c71dc0b3451' # 12
compute:
  - 'cf729b1e2b46a571' # 1
  - '5c6fcc53f6103054' # 2
  - '8a9107e9574602b2' # 3
  - 'e96b5ca877d1dc34' # 4
  - 'd21a92bbe5247677' # 5
  - '97bc30cdd1c8fae8' # 6
  - '149c65eb751ef3da' # 7
  - '3410d88aa420a431' # 8
  - 'cd21eb7fd03da184' # 9
  - 'dc48788011c83b01' # 10
  - '0c1674f4366cb9d5' # 11
  - '822b4ecd1c504ea1' # 12
  - 'aa1835b70dc5da6d' # 13
  - '3f06fd32279c5a9d' # 14
baremetal:
  - '8553477dcd9162d1' # 1
network:
  - 'd6cfdac16c242bdb' # 1
secret:
  - 'b7af38fb87dfed56' # 1
  - '333e38c585b82015' # 2
api:
  - '30cda0bcf8ee94b5' # 1
  - '457c7d14394d627d' # 2
orchestration:
  - '08c24fe24c0bb5d6' # 1
  - '7702275ea87202fd' # 2
  - '3c6ac4096e9623f8' # 3
  - '013a053c943fe3df' # 4
usage:
  - '46b0ff90341b8fff' # 1
  - 'ec46175bd7e23c64' # 2
metering:
  - 'edbccb6cb32a90c6' # 1
  - 'd899651b5d0b83e7' # 2
  - '045bb84752ffb26c' # 3
  - '47ac7545a6d0e3d9' # 4
billing:
  - 'dfbd18abbad88304' # 1
  - 'ba1414cdc0c156d1' # 2
alarm:
  - '37acfe99aabefb65' # 1
balancer:
  - 'a1f1a39d0a0cd029' # 1
