"""A MongoDB replica set. The driver finds the leader, and connects again by itself."""

from pymongo import MongoClient, errors

from splitbrain import Adapter, external


class Client:
    reconnects = True

    def __init__(self, site):
        options = {"w": "majority", "readConcernLevel": "linearizable", "retryWrites": False, "retryReads": False}
        self.driver = MongoClient([each.endpoint for each in site.servers()], timeoutMS=site.timeout * 500, **options)

    def invoke(self, op):
        data, where = self.driver.test.data, {"_id": op.key or "set"}
        count = {"$inc": {"writes": 1}}  # a deposed primary may acknowledge an update that changes nothing
        if op.f == "read":
            return (data.find_one(where) or {}).get("value", None if op.key else [])
        if op.f == "cas":
            data.update_one(where, count, upsert=True)
            return data.update_one(where | {"value": op.input[0]}, {"$set": {"value": op.input[1]}}).matched_count == 1
        data.update_one(where, {"$push" if op.f == "add" else "$set": {"value": op.input}} | count, upsert=True)
        return None


def command(site, *words):
    with MongoClient(site.endpoint, directConnection=True, timeoutMS=site.timeout * 1000) as driver:
        return driver.admin.command(*words)


class Mongo(Adapter):
    programs, ports = ("mongod",), (27017,)
    unknown = (errors.PyMongoError,)

    def commands(self, site):
        options = f"--replSet rs --bind_ip {site.address} --dbpath . --nounixsocket --wiredTigerCacheSizeGB 0.25"
        return [[site.binary("mongod"), *options.split()]]

    def set_up(self, site):
        if "setName" not in command(site, "hello"):
            members = [{"_id": each.number, "host": each.endpoint} for each in site.servers()]
            settings = {"electionTimeoutMillis": 1500, "heartbeatIntervalMillis": 300}
            command(site, "replSetInitiate", {"_id": "rs", "members": members, "settings": settings})

    def connect(self, site):
        return Client(site)

    def role(self, site):
        return "leader" if command(site, "hello")["isWritablePrimary"] else "follower"


system = external("my_mongo", "a MongoDB replica set", Mongo(), workloads=("register", "set"))
