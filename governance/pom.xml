<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0" xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance"
         xsi:schemaLocation="http://maven.apache.org/POM/4.0.0 http://maven.apache.org/xsd/maven-4.0.0.xsd">
    <modelVersion>4.0.0</modelVersion>
    <parent>
        <groupId>coop.sahkar</groupId>
        <artifactId>sahkar-parent</artifactId>
        <version>0.5.0</version>
    </parent>
    <artifactId>sahkar-governance</artifactId>
    <name>Sahkar governance</name>
    <description>Pure domain of the co-operative: policy, accounts, credits, proposals, votes.</description>

    <dependencies>
        <dependency>
            <groupId>coop.sahkar</groupId>
            <artifactId>sahkar-proto</artifactId>
        </dependency>
        <!-- The administrative replies. -->
        <dependency>
            <groupId>tools.jackson.core</groupId>
            <artifactId>jackson-databind</artifactId>
        </dependency>
    </dependencies>
</project>
