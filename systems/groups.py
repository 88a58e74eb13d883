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


def is_application(database: Database | None) -> bool:
    """Whether checks after the heal judge the system. Such a system is tested for its recovery."""
    return database is not None and defines(database, "checks")
