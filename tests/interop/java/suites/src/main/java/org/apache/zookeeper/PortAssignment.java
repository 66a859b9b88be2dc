package org.apache.zookeeper;

import orana.suites.ReservedPorts;

/** Replaces the class that gives ZooKeeper's tests their ports, which would collide with those of other scenarios. */
public final class PortAssignment {
    public static int unique() {
        return ReservedPorts.next();
    }
}
