"""Finds the adapter that runs a server, which is that of its group if the group is a database of its own."""

from dataclasses import replace

from .database import Database, Group, Site


def group_of(database: Database, site: Site) -> Group:
    """The group of the server. A database without groups has one with the defaults."""
    return database.groups.get(site.group, Group())


def adapter_of(database: Database, site: Site) -> tuple[Database, Site]:
    """The adapter that starts and watches the server, and the site for it. A group's own knows no other groups."""
    own = group_of(database, site).database
    if not isinstance(own, Database):
        return database, site
    return own, replace(site, addresses={each.name: each.address for each in site.servers(site.group)})


def clients_adapter_of(database: Database, site: Site) -> tuple[Database, Site]:
    """The adapter whose clients ask the server, and the site for it: the group's, unless the system has clients."""
    return (database, site) if defines(database, "connect") else adapter_of(database, site)


def defines(database: Database, method: str) -> bool:
    """Whether the adapter overrides this method of `Database`."""
    return getattr(type(database), method) is not getattr(Database, method)


def tells_roles(database: Database) -> bool:
    """Whether any of its servers says whether it leads."""
    own = (group.database for group in database.groups.values())
    return any(defines(each, "role") for each in (database, *own) if isinstance(each, Database))


def is_application(database: Database, failover: object) -> bool:
    """Whether the system is made of services, and not of replicas that take over from each other.

    Its groups have fixed sizes. And it has checks, or else a service with only one server, and no failovers.
    """
    sizes = [group.servers for group in database.groups.values()]
    has_lone_service = len(sizes) > 1 and 1 in sizes and not failover and not defines(database, "role")
    return bool(sizes) and all(sizes) and (defines(database, "checks") or has_lone_service)
