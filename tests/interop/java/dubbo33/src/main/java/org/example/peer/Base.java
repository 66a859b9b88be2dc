package org.example.peer;

import java.io.Serializable;

/** A superclass. Its fields are encoded with those of its subclasses. */
public class Base implements Serializable {
    private static final long serialVersionUID = 1;

    public long id;
    public String note;
}
