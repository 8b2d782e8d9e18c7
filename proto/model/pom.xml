<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0" xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance"
         xsi:schemaLocation="http://maven.apache.org/POM/4.0.0 http://maven.apache.org/xsd/maven-4.0.0.xsd">
    <modelVersion>4.0.0</modelVersion>
    <parent>
        <groupId>coop.sahkar</groupId>
        <artifactId>sahkar-parent</artifactId>
        <version>0.5.0</version>
        <relativePath>../../pom.xml</relativePath>
    </parent>
    <artifactId>sahkar-model</artifactId>
    <name>Sahkar model</name>
    <description>Model files: GGUF, architectures, hubs, the tensor store, publishing, and what fits into a pool.</description>

    <properties>
        <!-- See the worker's. -->
        <test.compiler>-XX:+UnlockDiagnosticVMOptions -XX:-DisplayVMOutput -XX:CompilerDirectivesFile=../../worker/src/test/compiler-directives.json</test.compiler>
    </properties>

    <dependencies>
        <dependency>
            <groupId>coop.sahkar</groupId>
            <artifactId>sahkar-base</artifactId>
        </dependency>
        <dependency>
            <groupId>tools.jackson.core</groupId>
            <artifactId>jackson-databind</artifactId>
        </dependency>
        <dependency>
            <groupId>coop.sahkar</groupId>
            <artifactId>sahkar-proto</artifactId>
            <type>test-jar</type>
            <scope>test</scope>
        </dependency>
    </dependencies>

    <build>
        <plugins>
            <plugin>
                <groupId>org.apache.maven.plugins</groupId>
                <artifactId>maven-jar-plugin</artifactId>
                <executions>
                    <!-- The worker's tests assemble shards with these fixtures. -->
                    <execution>
                        <id>test-support</id>
                        <goals>
                            <goal>test-jar</goal>
                        </goals>
                        <configuration>
                            <skip>false</skip>
                            <includes>
                                <include>coop/**</include>
                            </includes>
                        </configuration>
                    </execution>
                </executions>
            </plugin>
        </plugins>
    </build>
</project>
