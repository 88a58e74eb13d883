package store

import "encoding/json"

type Config struct {
	Num    int
	Shards [NShards]int
	Groups map[int][]string
}

// Join and Leave support the groups 1 and 2.
func (c *Config) Join(gid int, servers []string) {
	if c.Num == 0 {
		*c = Config{Shards: [NShards]int{gid, gid}, Groups: map[int][]string{}}
	}
	c.Groups[gid] = servers
	c.Move(gid-1, gid)
}

func (c *Config) Leave(gid int) { c.Move(gid-1, 3-gid) }

func (c *Config) Move(shard, gid int) {
	c.Num++
	c.Shards[shard] = gid
}

// Controller keeps the configuration in a key, and moves the shards itself.
type Controller struct {
	Configs *Clerk
	Connect func(servers []string) []Call
}

func (c Controller) Query(int) (config Config) {
	json.Unmarshal([]byte(c.Configs.Get("config")), &config)
	return config
}

func (c Controller) Change(edit func(*Config)) {
	config := c.Query(-1)
	before := config.Shards
	edit(&config)
	for shard, target := range config.Shards {
		if source := before[shard]; source != 0 && source != target {
			args := Args{Op: "freeze", Shard: shard, Epoch: config.Num}
			frozen := NewClerk(c.Connect(config.Groups[source])).Do(args)
			args.Op, args.Entries = "install", frozen.Entries
			NewClerk(c.Connect(config.Groups[target])).Do(args)
		}
	}
	data, _ := json.Marshal(config)
	c.Configs.Put("config", string(data))
}

func (c Controller) ShardedClerk() *Clerk {
	return newClerk(func(shard int) []Call {
		config := c.Query(-1)
		return c.Connect(config.Groups[config.Shards[shard]])
	})
}
