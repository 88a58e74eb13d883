module shardedkv

go 1.19
