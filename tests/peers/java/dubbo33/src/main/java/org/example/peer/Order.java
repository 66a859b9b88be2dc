package org.example.peer;

import java.io.Serializable;
import java.util.Date;
import java.util.List;

/** An object like those of real applications. The one in {@link EchoLoad} has about 1 KB on the wire. */
public class Order implements Serializable {
    private static final long serialVersionUID = 1;

    public long id;
    public String number;
    public Date placed;
    public boolean paid;
    public int priority;
    public double total;
    public String currency;
    public Long couponId;
    public String note;
    public Customer customer;
    public Address shipTo;
    public Address billTo;
    public List<String> tags;
    public List<Line> lines;
    public int[] history;

    /** The customer. */
    public static class Customer implements Serializable {
        private static final long serialVersionUID = 1;

        public long id;
        public String name;
        public String email;
    }

    /** An address. */
    public static class Address implements Serializable {
        private static final long serialVersionUID = 1;

        public String street;
        public String city;
        public String zip;
        public String country;
    }

    /** An item of the order. */
    public static class Line implements Serializable {
        private static final long serialVersionUID = 1;

        public String sku;
        public String title;
        public int quantity;
        public double price;
    }
}
